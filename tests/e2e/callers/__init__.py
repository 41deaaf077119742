"""Real gRPC and HTTP/2 connections to a frozen pod. A shopper is the judge."""
