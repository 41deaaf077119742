import static java.util.concurrent.TimeUnit.SECONDS;

import io.grpc.*;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.*;
import java.io.*;
import java.net.InetSocketAddress;
import java.util.concurrent.CompletableFuture;

/** A grpc-java peer: "serve|call|wait ADDRESS SETTINGS". docs/fixes.md quotes its settings. */
public class Peer {
  static final MethodDescriptor<Integer, Integer> SLEEP =
      MethodDescriptor.newBuilder(new OneByte(), new OneByte())
          .setType(MethodDescriptor.MethodType.UNARY)
          .setFullMethodName("trial.Peer/Sleep")
          .build();

  public static void main(String[] args) throws Exception {
    switch (args[0]) {
      case "serve" -> serve(args[1].split(":"), args[2]);
      case "wait" -> System.out.println(call(connect(args[1], args[2]), 80, 120));
      default -> {
        var channel = connect(args[1], args[2]);
        for (int calls = 0; calls < 2000; calls++) {
          System.out.println(call(channel, 0, 2));
          Thread.sleep(200);
        }
      }
    }
  }

  static void serve(String[] address, String settings) throws Exception {
    var server = NettyServerBuilder.forAddress(new InetSocketAddress(address[0], Integer.parseInt(address[1])));
    if (settings.equals("documented")) {
      server.permitKeepAliveTime(5, SECONDS).permitKeepAliveWithoutCalls(true);
    }
    ServerCalls.UnaryMethod<Integer, Integer> sleep = (seconds, answer) ->
        CompletableFuture.delayedExecutor(seconds, SECONDS).execute(() -> {
          answer.onNext(seconds);
          answer.onCompleted();
        });
    var service = ServerServiceDefinition.builder("trial.Peer").addMethod(SLEEP, ServerCalls.asyncUnaryCall(sleep));
    server.addService(service.build()).build().start().awaitTermination();
  }

  static Channel connect(String address, String settings) {
    var channel = Grpc.newChannelBuilder("dns:///" + address, InsecureChannelCredentials.create());
    if (!settings.equals("default")) {
      channel.keepAliveTime(10, SECONDS).keepAliveTimeout(3, SECONDS);
    }
    if (settings.equals("documented") || settings.equals("round_robin")) {
      channel.keepAliveWithoutCalls(true);
    }
    if (settings.equals("round_robin")) {
      channel.defaultLoadBalancingPolicy("round_robin");
    }
    return channel.build();
  }

  static String call(Channel channel, int seconds, int deadline) {
    try {
      ClientCalls.blockingUnaryCall(channel, SLEEP, CallOptions.DEFAULT.withDeadlineAfter(deadline, SECONDS), seconds);
      return "OK";
    } catch (StatusRuntimeException error) {
      return error.getMessage().replace('\n', ' ');
    }
  }

  static class OneByte implements MethodDescriptor.Marshaller<Integer> {
    public InputStream stream(Integer value) {
      return new ByteArrayInputStream(new byte[] {value.byteValue()});
    }

    public Integer parse(InputStream stream) {
      try {
        return stream.read();
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    }
  }
}
