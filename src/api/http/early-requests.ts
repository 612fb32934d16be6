/**
 * Works around two bugs of Node.js 26 when an HTTP/1.1 request arrives while the previous response still counts as unsent. That
 * can happen even if the client has read the whole response.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

export function fixEarlyRequests(server: Server): void {
  server.on('request', ({ httpVersionMajor, socket }: IncomingMessage) => {
    if (httpVersionMajor < 2 && socket.isPaused()) keepParsing(socket);
  });
  // Written at once, "100 Continue" would be queued and sent between the headers and the body of a quick rejection.
  server.on('checkContinue', (request: IncomingMessage, response: ServerResponse) => {
    if (response.socket) response.writeContinue();
    else response.once('socket', () => response.headersSent || response.writeContinue());
    server.emit('request', request, response);
  });
}

/**
 * After a long response, the socket and its parser are paused. TLS still delivers decrypted data, which a paused parser treats as
 * a fatal error. Pausing the socket is enough backpressure.
 */
function keepParsing(socket: Socket & { parser?: { pause(): void } | null }): void {
  if (socket.parser) socket.parser.pause = () => undefined;
}
