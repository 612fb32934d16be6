/** A TCP proxy that acts as a long or unreliable line. Not every kernel has netem. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export interface LineOptions {
  roundTripMs: number;
  /** A connection carries this much in one round trip. */
  windowBytes: number;
  /** Resets all connections. */
  breaksEveryMs?: number;
}

export interface Line {
  host: string;
  /** What the server has sent, including the bytes that a break has lost. */
  sentBytes(): number;
}

/** Listens on another port of the server's address. */
export async function openLine(serverHost: string, options: LineOptions): Promise<Line> {
  const [address, port] = serverHost.split(':');
  const pairs: { client: Socket; server: Socket }[] = [];

  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ host: address, port: Number(port), noDelay: true });
    pairs.push({ client, server });
    carry(client, server, options);
    carry(server, client, options);
  });
  await once(proxy.listen(0, address), 'listening');

  const resetAll = () => {
    for (const { client } of pairs) if (!client.destroyed) client.resetAndDestroy();
  };
  if (options.breaksEveryMs) setInterval(resetAll, options.breaksEveryMs);

  return {
    host: `${address}:${(proxy.address() as AddressInfo).port}`,
    sentBytes: () => pairs.reduce((sum, { server }) => sum + server.bytesRead, 0),
  };
}

function carry(from: Socket, to: Socket, { roundTripMs, windowBytes }: LineOptions): void {
  const travel = (arrive: () => void) => setTimeout(arrive, roundTripMs / 2);
  let unacknowledgedBytes = 0;

  from.on('data', (chunk: Buffer) => {
    unacknowledgedBytes += chunk.length;
    if (unacknowledgedBytes >= windowBytes) from.pause();

    const acknowledge = () => {
      unacknowledgedBytes -= chunk.length;
      if (unacknowledgedBytes < windowBytes) from.resume();
    };
    travel(() => to.write(chunk, () => travel(acknowledge)));
  });
  from.on('error', () => to.destroy());
  from.on('close', () => travel(() => to.destroySoon()));
}
