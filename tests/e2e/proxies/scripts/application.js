// application.js PORT DELAY: listens after DELAY seconds, and answers with the name of its pod.
const [port, delay] = process.argv.slice(2).map(Number);
const pod = require("node:os").hostname();
const server = require("node:http").createServer((request, response) => response.end(pod));
// A proxy must be the one that closes an idle connection, or it loses a request now and then.
server.keepAliveTimeout = 0;
setTimeout(() => server.listen(port), 1000 * delay);
process.on("SIGTERM", () => {
  server.close(() => process.exit(0));
  // close() ends only the connections that are idle right now, and would go on serving the others.
  setInterval(() => server.closeIdleConnections(), 10);
});
