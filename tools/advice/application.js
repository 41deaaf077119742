// application.js PORT: answers /N after N milliseconds, and finishes its requests at SIGTERM.
const server = require("node:http").createServer((request, response) => {
  setTimeout(() => response.end(), Number(request.url.slice(1)));
});
server.listen(Number(process.argv[2]), "127.0.0.1");
process.on("SIGTERM", () => {
  server.close(() => process.exit(0));
  // A connection that is busy now would otherwise go on taking the proxy's requests.
  setInterval(() => server.closeIdleConnections(), 10);
});
