/** `node tls-copy.ts FROM TO`: copies a file durably between two processes, over TLS with the replicas' cipher. Prints the seconds. */
import { fork } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream, createWriteStream } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { connect, createServer } from 'node:tls';

const [from = '', to = '', senderPort] = process.argv.slice(2);
const cipher = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' } as const;
const highWaterMark = 1 << 20;
const key = process.env.COPY_KEY ?? randomBytes(32).toString('hex');
const psk = Buffer.from(key, 'hex');

async function send(port: number): Promise<void> {
  const identity = { pskCallback: () => ({ psk, identity: 'copy' }), checkServerIdentity: () => undefined };
  const socket = connect({ ...cipher, ...identity, host: '127.0.0.1', port });
  await pipeline(createReadStream(from, { highWaterMark }), socket.resume());
}

async function receive(): Promise<void> {
  const server = createServer({ ...cipher, pskCallback: () => psk }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  fork(import.meta.filename, [from, to, String((server.address() as AddressInfo).port)], { env: { COPY_KEY: key } });

  const [socket] = await once(server, 'secureConnection');
  const sinceMs = performance.now();
  await pipeline(socket, createWriteStream(to, { highWaterMark, flush: true }));
  console.log((performance.now() - sinceMs) / 1_000);
  server.close();
}

await (senderPort ? send(Number(senderPort)) : receive());
