/** The real Host. */

import { generateKeyPairSync } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { syncNow } from '../../lib/files/sync.ts';
import { probeTcpPort } from '../../lib/net/tcp-port-probe.ts';
import { systemRandom } from '../../lib/random.ts';
import { removeDataSync } from '../../lib/removal.ts';
import { daemonClock } from '../../lib/time/aligned-clock.ts';
import { includingSuspend, systemClock } from '../../lib/time/clock.ts';
import type { Files, Host, HostNetwork, Keys } from '../host.ts';
import { readIfExists, writeDurably, writeReplacingSync } from './durable-file.ts';
import { defaultDevice, gatewayRoutes, ownAddresses, ownDevices, ownNetworks, secondNodeIp } from './network.ts';
import { realDir } from './real-path.ts';
import { linuxSockets } from './sockets.ts';

export const linuxFiles: Files = {
  read: readIfExists,
  readBytes: (path) => readFileSync(path),
  write: writeDurably,
  replace: writeReplacingSync,
  exists: existsSync,
  remove: (path) => rmSync(path, { force: true }),
  removeData: removeDataSync,
  makeDirectory: (path) => void mkdirSync(path, { recursive: true, mode: 0o700 }),
  list: (directory) => readdirSync(directory),
  rename: renameSync,
  sync: syncNow,
  realPath: realDir,
};

const linuxKeys: Keys = {
  ecdsa() {
    const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    return { publicKey: publicKey.export({ type: 'spki', format: 'der' }), privateKey };
  },
};

const linuxNetwork: HostNetwork = {
  devices: ownDevices,
  defaultDevice,
  addresses: () => ownAddresses(),
  subnets: ownNetworks,
  routes: gatewayRoutes,
  secondAddress: secondNodeIp,
  async resolve(name, signal) {
    const { lookUp } = await import('../../lib/net/lookup.ts');
    return (await lookUp(name, signal)).map(({ address }) => address);
  },
  probe: probeTcpPort,
};

export function linuxHost(): Host {
  return {
    clock: systemClock,
    alignedClock: daemonClock(process.pid),
    bootClock: includingSuspend(systemClock),
    random: systemRandom,
    keys: linuxKeys,
    files: linuxFiles,
    network: linuxNetwork,
    sockets: linuxSockets,
    immediate: (callback) => void setImmediate(callback),
  };
}
