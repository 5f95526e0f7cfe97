// Node's HTTP/1.1 module, loaded without its WebSocket client. An import statement evaluates every export of
// "node:http", and the WebSocket export loads a client that costs 12 MB and 10% of the startup time. It is unused.

export const { Agent, createServer, METHODS, request } = process.getBuiltinModule("node:http");
