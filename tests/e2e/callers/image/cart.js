// A frontend in grpc-js: cart.js SHIPPING default|keepalive|documented.
const http = require("node:http");
const grpc = require("@grpc/grpc-js");

// docs/fixes.md quotes these options.
const keepalive = { "grpc.keepalive_time_ms": 5000, "grpc.keepalive_timeout_ms": 3000 };
const roundRobin = { "grpc.service_config": '{"loadBalancingConfig": [{"round_robin": {}}]}' };

const [shipping, settings] = process.argv.slice(2);
const options = { default: {}, keepalive, documented: { ...keepalive, ...roundRobin } }[settings];
const client = new grpc.Client(shipping, grpc.credentials.createInsecure(), options);
const raw = (bytes) => bytes;

http
  .createServer((request, response) => {
    if (request.url !== "/buy") return response.end();
    const deadline = Date.now() + 2000;
    client.makeUnaryRequest("/shop.Shipping/Quote", raw, raw, Buffer.alloc(0), { deadline }, (error, pod) => {
      // The answer is a google.protobuf.StringValue: a tag, a length and the text.
      response.writeHead(error ? 500 : 200).end(error ? error.message : pod.subarray(2));
    });
  })
  .listen(8080);
