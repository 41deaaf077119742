// A server that stops as docs/fixes.md says: server.js PORT.
const server = require("node:http").createServer((request, response) => {
  response.write("begun");
  setTimeout(() => response.end("finished"), 4000);
});
server.listen(Number(process.argv[2]), "127.0.0.1");
process.on("SIGTERM", () => server.close(() => process.exit(0)));
