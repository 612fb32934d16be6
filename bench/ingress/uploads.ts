/** Uploads by HTTP/2 through the Ingress, nginx and Traefik. The application, the client and a relay that adds delay run in this process. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type ClientHttp2Session, connect } from 'node:http2';
import { type AddressInfo, connect as connectTcp, createServer as createTcpServer } from 'node:net';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../measure.ts';
import { launch } from '../one-node/contestants.ts';
import type { Figure } from '../one-node/types.ts';
import { until } from '../one-node/waiting.ts';

export const uploadHost = 'upload.test';
export const applicationPort = 18_080;

const ports = { Kontiki: 443, nginx: 9443, Traefik: 10_443 };
const roundTripMs = 50;
const stallMs = 3_000;
const body = Buffer.alloc(24e6);
/** More than the Ingress buffers. */
const largeBody = Buffer.alloc(64e6);

/** Both have their defaults, but for the size limit. So nginx stores a body on disk before it passes it on, as ingress-nginx does. */
function startOthers(ip: string, pem: string, traefik: string): void {
  const [pemFile, url] = [resolve('upload.pem'), `http://${ip}:${applicationPort}`];
  writeFileSync(pemFile, pem);

  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path nginx-${kind};`);
  const server = `listen ${ports.nginx} ssl http2; ssl_certificate ${pemFile}; ssl_certificate_key ${pemFile};`;
  const http = `access_log off; client_max_body_size 0; ${temporary.join(' ')} server { ${server} location / { proxy_pass ${url}; } }`;
  writeFileSync('nginx.conf', `daemon off; master_process off; pid nginx.pid; events {} http { ${http} }`);
  launch('nginx', `-e stderr -p ${resolve('.')} -c nginx.conf`);

  const routes = {
    http: {
      routers: { upload: { rule: `Host(\`${uploadHost}\`)`, service: 'upload', tls: {} } },
      services: { upload: { loadBalancer: { servers: [{ url }] } } },
    },
    tls: { certificates: [{ certFile: pemFile, keyFile: pemFile }] },
  };
  writeFileSync('traefik-routes.yaml', JSON.stringify(routes));
  const listening = `--entrypoints.websecure.address=:${ports.Traefik}`;
  launch(traefik, `${listening} --providers.file.filename=traefik-routes.yaml --global.checknewversion=false`);
}

/** Resolves with its port. The kernel may lack netem. */
async function startRelay(ip: string, port: number): Promise<number> {
  const relay = createTcpServer({ noDelay: true }, (near) => {
    const far = connectTcp({ host: ip, port, noDelay: true });
    for (const [from, to] of [[near, far] as const, [far, near] as const]) {
      from.on('data', (data) => setTimeout(() => to.write(data), roundTripMs / 2));
      from.on('error', () => to.destroy()).on('close', () => to.destroy());
    }
  });
  await once(relay.listen(0, ip), 'listening');
  return (relay.address() as AddressInfo).port;
}

/** Resolves with its duration in milliseconds. */
async function send(session: ClientHttp2Session, path: string, content?: Buffer): Promise<number> {
  const startMs = performance.now();
  const stream = session.request({ ':method': content ? 'PUT' : 'GET', ':authority': uploadHost, ':path': path });
  const [headers] = await once(stream.end(content).resume(), 'response');
  if (headers[':status'] !== 200) throw new Error(`${path} got status ${headers[':status']}`);
  return performance.now() - startMs;
}

async function withSession<T>(ip: string, port: number, use: (session: ClientHttp2Session) => Promise<T>): Promise<T> {
  const session = connect(`https://${ip}:${port}`, { servername: uploadHost, rejectUnauthorized: false, maxSessionMemory: 200 });
  try {
    await once(session, 'connect');
    await send(session, '/');
    return await use(session);
  } finally {
    session.destroy();
  }
}

/** How long a GET takes, one second after the application has stopped reading an upload of the same connection. */
async function besideStalled(session: ClientHttp2Session, content: Buffer): Promise<number> {
  const [, tookMs] = await Promise.all([send(session, '/stalled', content), sleep(1_000).then(() => send(session, '/'))]);
  return tookMs;
}

/** The Ingress must route `uploadHost` to `applicationPort` of `ip`. */
export async function compareUploads(ip: string, pem: string, traefik: string, rounds: number): Promise<Figure[]> {
  createServer(async (request, response) => {
    if (request.url === '/stalled') await sleep(stallMs);
    request.resume().on('end', () => response.end());
  }).listen(applicationPort, ip);
  startOthers(ip, pem, traefik);

  const proxies = [];
  for (const [name, port] of Object.entries(ports)) {
    await until(() => withSession(ip, port, async () => true));
    proxies.push({ name, port, relay: await startRelay(ip, port), rates: [] as number[] });
  }

  for (let round = 0; round < rounds; round++) {
    for (const { relay, rates } of proxies)
      rates.push(body.length / 1e3 / (await withSession(ip, relay, (session) => send(session, '/', body))));
  }

  const figures = proxies.map(({ name, rates }) => ({
    what: `HTTP/2 upload at ${roundTripMs} ms, MB/s: ${name}`,
    value: median(rates),
  }));
  for (const content of [body, largeBody]) {
    for (const { name, port } of proxies) {
      const value = await withSession(ip, port, (session) => besideStalled(session, content));
      figures.push({ what: `GET beside a stalled upload of ${content.length / 1e6} MB, ms: ${name}`, value });
    }
  }
  return figures;
}
