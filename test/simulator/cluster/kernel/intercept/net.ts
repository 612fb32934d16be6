/** HTTP/1.1 is real, over simulated Unix sockets. */
import { EventEmitter } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import type { Duplex } from 'node:stream';
import { clearInterval } from 'node:timers';
import { operations } from '../file-system.ts';
import type { SimProcess } from '../process.ts';
import { dial, listen } from '../socket.ts';
import { replace } from './replace.ts';

const servers = new WeakMap<net.Server, { close(): void; sockets: Set<Duplex> }>();

replace(net.Server.prototype, 'listen', function (this: net.Server, process, path: string) {
  const sockets = new Set<Duplex>();
  operations.writeFile(path, '');
  const { close } = listen(process, path, (socket) => {
    sockets.add(socket.once('close', () => sockets.delete(socket)));
    this.emit('connection', socket);
  });
  servers.set(this, { close, sockets });
  process.post(() => this.emit('listening'));
  return this;
});

// On this event an HTTP server starts a real timer for slow clients.
replace(
  http.Server.prototype,
  'emit',
  function (this: http.Server) {
    EventEmitter.prototype.emit.call(this, 'listening');
    const timer = Object.getOwnPropertySymbols(this).find(({ description }) => description?.includes('CheckingInterval'));
    if (timer) clearInterval(Reflect.get(this, timer));
  },
  (event) => event === 'listening',
);

replace(net.Server.prototype, 'close', function (this: net.Server, _, done?: () => void) {
  const server = servers.get(this);
  server?.close();
  const closed = [...(server?.sockets ?? [])].map((socket) => new Promise((resolve) => socket.once('close', resolve)));
  void Promise.all(closed).then(() => done?.());
  return this;
});

replace(http.Agent.prototype, 'createConnection', (process, { socketPath = '' }: http.ClientRequestArgs) => {
  const socket = dial(process, socketPath);
  socket.allowHalfOpen = false;
  return socket;
});

// `quorum recover` probes the other members. Nothing may reach the real network.
for (const name of ['connect', 'createConnection']) replace(net, name, (process) => dial(process, ''));
replace(net.Socket.prototype, 'connect', () => {
  throw new TypeError('a real socket in simulated code');
});

const agents = new WeakMap<SimProcess, http.Agent>();
replace(http.globalAgent, 'addRequest', (process, ...args) => {
  if (!agents.has(process)) agents.set(process, new http.Agent({ keepAlive: true, timeout: 5_000 }));
  Reflect.get(agents.get(process)!, 'addRequest').apply(agents.get(process), args);
});
