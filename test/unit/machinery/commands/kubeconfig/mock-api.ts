/** A loopback API that records its callers, and a home directory for the user. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingHttpHeaders } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import type { Cluster, User } from '../../../../../src/machinery/commands/kubeconfig/file.ts';
import { withoutKontiki } from '../../../../support/isolation.ts';
import { testCa } from '../../../api/certificates.ts';

export interface SentRequest {
  path: string;
  /** The name in the client's certificate. */
  name: string | undefined;
  headers: IncomingHttpHeaders;
  /** The client's port, which identifies the connection. */
  from: number | undefined;
}

export interface World {
  /** Also the user's home directory. */
  dir: string;
  port: number;
  /** The cluster, as in a kubeconfig. */
  cluster: Cluster;
  ca: string;
  /** A user's certificate in PEM. */
  identity(name: string): Promise<{ cert: string; key: string }>;
  /** The requests received, oldest first. */
  asked: SentRequest[];
  /** Writes a file below the directory and returns its path. */
  write(name: string, content: string | object): string;
}

const own = ['HOME', 'KUBECONFIG', 'HTTPS_PROXY', 'https_proxy', 'NO_PROXY', 'no_proxy'];

/** `result`: the reply to all requests, or a function of each; a Status with a `code` is an error. */
export async function withMockApi(
  result: object | ((requested: string) => object),
  run: (world: World) => Promise<void>,
): Promise<void> {
  const ca = await testCa();
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-kubeconfig-'));
  const asked: SentRequest[] = [];
  const tls = { ca: ca.ca, ...(await ca.issue('CN=server', ['api.example'])), requestCert: true };
  const server = createServer({ ...tls, rejectUnauthorized: false }, (request, response) => {
    const name = (request.socket as TLSSocket).getPeerCertificate().subject?.CN;
    asked.push({
      path: request.url ?? '',
      name: name as string | undefined,
      headers: request.headers,
      from: request.socket.remotePort,
    });
    request.resume();
    const replyBody = typeof result === 'function' ? result(`${request.method} ${request.url}`) : result;
    response.statusCode = 'code' in replyBody ? Number(replyBody.code) : 200;
    response
      .setHeader('content-type', 'application/json')
      .end(Buffer.isBuffer(replyBody) ? replyBody : JSON.stringify(replyBody));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const before = own.map((name) => [name, process.env[name]] as const);
  for (const name of own) delete process.env[name];
  process.env.HOME = dir;
  try {
    const world: World = {
      dir,
      port,
      cluster: {
        server: `https://127.0.0.1:${port}`,
        'certificate-authority-data': Buffer.from(ca.ca).toString('base64'),
      },
      ca: ca.ca,
      identity: (name) => ca.issue(`CN=${name}`),
      asked,
      write(name, content) {
        writeFileSync(join(dir, name), typeof content === 'string' ? content : JSON.stringify(content));
        return join(dir, name);
      },
    };
    await withoutKontiki(() => run(world));
  } finally {
    for (const [name, value] of before) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
    server.closeAllConnections();
    server.close();
    rmSync(dir, { recursive: true });
  }
}

/** A kubeconfig with one context of this name, whose namespace is `NAME-space`. */
export const kubeconfigOf = (name: string, cluster: Cluster, user: User) => ({
  ...{ apiVersion: 'v1', kind: 'Config', 'current-context': name },
  contexts: [{ name, context: { cluster: name, user: name, namespace: `${name}-space` } }],
  clusters: [{ name, cluster }],
  users: [{ name, user }],
});
