/** Loads Node.js' HTTP/2 lazily: most nodes have no gRPC servers, and it is a large part of an agent's startup. */
export const http2 = () => process.getBuiltinModule('node:http2');
