/** Plain TCP between hosts. It has no keepalives: a lost peer shows only as silence. */
import type { Listener } from '../../../../src/host/host.ts';
import { abortable } from '../../../../src/lib/async/deferred.ts';
import { type SimProcess, SimSocket } from '../kernel/index.ts';
import { listen, systemError } from '../kernel/socket.ts';
import { Flow, type Network } from './network.ts';

/** Small, so that a write to a simulated volume can fill it. */
const bufferBytes = 8 << 10;

export const listenTcp = (owner: SimProcess, port: number, accept: (socket: SimSocket) => void): Listener =>
  listen(owner, `:${port}`, accept);

/** Only `signal` ends the wait for a host that is off or cut off. */
export function connectTcp(
  network: Network,
  owner: SimProcess,
  ip: string,
  port: number,
  signal: AbortSignal,
): Promise<SimSocket> {
  const host = [...network.world.hosts.values()].find((one) => one.ip === ip);
  const connected = new Promise<SimSocket>((resolve, reject) => {
    function attempt(): void {
      if (signal.aborted) return;
      if (!host || !network.isOpen(owner.computer, host)) return void owner.post(attempt, 1_000);
      const listener = host.listeners.get(`:${port}`);
      if (!listener) return void owner.post(() => reject(systemError('ECONNREFUSED', `connect ${ip}:${port}`)), 1);
      const [there, back] = [new Flow(network, owner, listener.owner), new Flow(network, listener.owner, owner)];
      const near = new SimSocket(owner, (arrive) => there.send(arrive), bufferBytes);
      const far = new SimSocket(listener.owner, (arrive) => back.send(arrive), bufferBytes);
      SimSocket.connect(near, far);
      there.send(() => listener.accept(far));
      resolve(near);
    }
    attempt();
  });
  return abortable(connected, signal);
}
