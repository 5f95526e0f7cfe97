// Node's HTTP/1.1, loaded without its WebSocket client. An import statement asks "node:http" for everything it exports,
// and the WebSocket export loads a client that costs 12 MB and a tenth of the start-up time. Nothing here needs it.

export const { Agent, createServer, METHODS, request } = process.getBuiltinModule("node:http");
