/**
 * A request of HTTP/1.1 may come while Node.js still counts the answer before it as unsent: also from a client that has read all of that
 * answer. Node.js 26 gets two things wrong then.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

export function mendEarlyRequests(server: Server): void {
  server.on('request', ({ httpVersionMajor, socket }: IncomingMessage) => {
    if (httpVersionMajor < 2 && socket.isPaused()) keepParsing(socket);
  });
  // Written at once, "100 Continue" would wait in a queue, and leave it between the head and the body of a quick refusal.
  server.on('checkContinue', (request: IncomingMessage, response: ServerResponse) => {
    if (response.socket) response.writeContinue();
    else response.once('socket', () => response.headersSent || response.writeContinue());
    server.emit('request', request, response);
  });
}

/**
 * The connection is paused after a long answer, and its parser, too. TLS still hands over what it has decrypted, and a paused parser calls that
 * an error, which ends the connection. The pause of the connection is enough against floods.
 */
function keepParsing(socket: Socket & { parser?: { pause(): void } | null }): void {
  if (socket.parser) socket.parser.pause = () => undefined;
}
