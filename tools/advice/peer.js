// A grpc-js peer: peer.js serve|wait ADDRESS. Its caller pings as docs/fixes.md says.
const grpc = require("@grpc/grpc-js");

const keepalive = { "grpc.keepalive_time_ms": 5000, "grpc.keepalive_timeout_ms": 3000 };
const [role, address] = process.argv.slice(2);
const method = "/trial.Peer/Sleep";
const raw = (bytes) => bytes;

if (role === "serve") {
  const server = new grpc.Server();
  const sleep = ({ request }, answer) => setTimeout(answer, request[0] * 1000, null, request);
  server.register(method, sleep, raw, raw, "unary");
  server.bindAsync(address, grpc.ServerCredentials.createInsecure(), (error) => error && console.error(error));
} else {
  const client = new grpc.Client(address, grpc.credentials.createInsecure(), keepalive);
  client.makeUnaryRequest(method, raw, raw, Buffer.of(80), { deadline: Date.now() + 120_000 }, (error) => {
    console.log(error ? error.message : "OK");
    client.close();
  });
}
