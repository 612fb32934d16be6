/** What the server and the forwarder share of UDP and TCP. */
import { createSocket, type Socket } from 'node:dgram';
import { isIPv6 } from 'node:net';

/** Without its lookup function Node.js would resolve the address for every packet. */
export function udpSocketFor(ip: string): Socket {
  const [type, family] = isIPv6(ip) ? (['udp6', 6] as const) : (['udp4', 4] as const);
  return createSocket({ type, lookup: (address, _, done) => done(null, address, family) });
}

/** Prefixes the length, as TCP requires. */
export function framed(message: Buffer): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}

/** The first message that was received by TCP; undefined until it is complete. */
export function firstMessage(received: Buffer): Buffer | undefined {
  if (received.length < 2) return undefined;
  const end = 2 + received.readUInt16BE(0);
  return received.length < end ? undefined : received.subarray(2, end);
}
