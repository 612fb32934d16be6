/** The pods of all Services, an auth server and a DNS server. They record each request, by the id that the client gave it. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import type { Socket } from 'node:net';
import type { Identity } from '../../unit/api/certificates.ts';
import { authHost, outside, podIps, podPorts, refusingIp, silentIp } from './layout.ts';
import type { Probe } from './site.ts';

export const idHeader = 'x-probe';

export interface Delivery {
  service: string;
  pod: string;
  method: string;
  target: string;
  headers: http.IncomingHttpHeaders;
  /** Undefined until the body is complete. */
  bodyBytes?: number;
}

/** One request of a client, as the pods see it. */
export interface Exchange {
  probe: Probe;
  deliveries: Delivery[];
  /** Resolved once the client has the first bytes of the body. A pod's next step waits for it. */
  firstBytes: PromiseWithResolvers<void>;
}

/** Large enough for Traefik to compress it. */
export const page = '<p>page</p>\n'.repeat(200);

/** The example of RFC 6455, section 1.3. */
export const webSocketKey = { sent: 'dGhlIHNhbXBsZSBub25jZQ==', accepted: 's3pPLMBiTxaQ9kYGzzhZRbK+xOo=' };

export class Pods {
  readonly exchanges = new Map<string, Exchange>();

  /** They serve until the process ends. */
  async start(identity: Identity): Promise<void> {
    for (const [service, ips] of Object.entries({ ...podIps, outside: [outside.ip] })) {
      for (const pod of ips.filter((ip) => ip !== refusingIp && ip !== silentIp)) {
        const serve = (request: unknown, response: unknown) =>
          this.#serve(service, pod, request as http.IncomingMessage, response as http.ServerResponse);
        const plain = http.createServer({ keepAliveTimeout: 0 }, serve);
        plain.on('upgrade', (request, socket) => this.#echo(service, pod, request, socket as Socket));

        await once(plain.listen(podPorts.http, pod), 'listening');
        await once(https.createServer({ ...identity, keepAliveTimeout: 0 }, serve).listen(podPorts.https, pod), 'listening');
        await once(http2.createServer(serve).listen(podPorts.h2c, pod), 'listening');
      }
    }
    await startDns();
  }

  #record(service: string, pod: string, { method = '', url = '', headers }: http.IncomingMessage) {
    const delivery: Delivery = { service, pod, method, target: url, headers };
    const exchange = this.exchanges.get(String(headers[idHeader]));
    exchange?.deliveries.push(delivery);
    return { delivery, exchange };
  }

  #serve(service: string, pod: string, request: http.IncomingMessage, response: http.ServerResponse): void {
    const { delivery, exchange } = this.#record(service, pod, request);

    let bodyBytes = 0;
    request.on('data', (data: Buffer) => {
      bodyBytes += data.length;
    });
    request.on('end', () => {
      if (request.aborted) return;

      delivery.bodyBytes = bodyBytes;
      if (service === 'auth') authenticate(request, response);
      else void respond(request.socket, response, request.url?.endsWith('.html') ? undefined : exchange);
    });
  }

  #echo(service: string, pod: string, request: http.IncomingMessage, socket: Socket): void {
    this.#record(service, pod, request).delivery.bodyBytes = 0;
    socket.on('error', () => socket.destroy());
    socket.write('HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n');
    socket.write(`Sec-WebSocket-Accept: ${webSocketKey.accepted}\r\n\r\n`);
    socket.pipe(socket);
  }
}

function authenticate({ headers }: http.IncomingMessage, response: http.ServerResponse): void {
  if (headers.cookie?.includes('user=ada')) response.writeHead(200, { 'x-user': 'ada', 'set-cookie': 'session=new; Path=/' });
  else response.writeHead(401, { 'www-authenticate': 'Bearer' });
  response.end();
}

/** Without an exchange, as for an error page, the pod just answers. */
async function respond(socket: Socket, response: http.ServerResponse, exchange: Exchange | undefined): Promise<unknown> {
  const { act, quietSeconds = 0 } = exchange?.probe ?? {};
  const headers = { 'content-type': 'text/html', 'x-app': 'shop', 'set-cookie': ['cart=1; Path=/', 'theme=dark; HttpOnly'] };
  const whole = { ...headers, 'content-length': page.length };

  if (!exchange || !act) return response.writeHead(200, whole).end(page);
  if (act === 'fails') return response.writeHead(500, whole).end(page);
  if (act === 'redirects') return response.writeHead(303, { ...whole, location: '/next' }).end(page);
  if (act === 'closes') return socket.end();
  if (act === 'resets') return socket.resetAndDestroy();
  if (act === 'hangs') return;

  response.writeHead(200, act === 'dies-in-body' ? whole : { 'content-type': 'text/event-stream' }).write(page.slice(0, 100));
  await exchange.firstBytes.promise;
  if (act === 'dies-in-body' || act === 'dies-in-stream') return socket.end();
  if (act === 'streams') return setTimeout(() => response.end(page.slice(100)), quietSeconds * 1_000);
}

/** Knows the IPv4 addresses of the auth server and of the outside host. */
async function startDns(): Promise<void> {
  const addresses = new Map([
    [authHost, podIps.auth![0]!],
    [outside.host, outside.ip],
  ]);

  const socket = createSocket('udp4').on('message', (query, { address, port }) => {
    const nameEnd = query.indexOf(0, 12);
    const name = query.toString('latin1', 13, nameEnd).replace(/[^\w-]/g, '.');
    const ip = query.readUInt16BE(nameEnd + 1) === 1 ? addresses.get(name) : undefined;

    const head = [query[0]!, query[1]!, 0x81, 0x80, 0, 1, 0, ip ? 1 : 0, 0, 0, 0, 0];
    const record = ip ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, ...ip.split('.').map(Number)] : [];
    socket.send(Buffer.from([...head, ...query.subarray(12, nameEnd + 5), ...record]), port, address);
  });
  await once(socket.bind(53, '127.0.0.1'), 'listening');
}
