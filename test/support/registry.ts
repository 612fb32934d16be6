/** Debian's docker-registry in the network of a lab, filled by skopeo from archives. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { parse, stringify } from 'yaml';
import type { NodeConfig } from '../../src/config/config.ts';
import type { Lease } from '../../src/machinery/kinds/types.ts';
import { leases } from '../../src/machinery/resources/resources.ts';
import { when } from './api-objects.ts';
import { execute, type Lab } from './lab.ts';

export interface LabRegistry {
  /** Pushes a single-image archive as `name:tag`, optionally with an account's name and password. */
  push(archive: string, name: string, credentials?: string): Promise<void>;
  /** From now on it accepts connections, but stays silent. */
  freeze(): void;
  stop(): Promise<void>;
}

export interface RegistryOptions {
  /** The network namespace in which it listens. */
  netnsFile: string;
  /** address:port there. */
  host: string;
  dir: string;
  /** Lines of an htpasswd file; without them no authentication is required. */
  accounts?: string;
}

/** An account for `accounts`, with bcrypt of the password. */
export const exampleAccount = {
  name: 'bdp',
  password: 'bdp',
  line: 'bdp:$2b$05$abcdefghijklmnopqrstuuibc8WuFN/UNE.2pywr/Vrf2SR58COm.\n',
};

export async function startRegistry(lab: Lab, { netnsFile, host, dir, accounts }: RegistryOptions): Promise<LabRegistry> {
  mkdirSync(dir);
  const config = {
    version: 0.1,
    log: { level: 'error' },
    storage: { filesystem: { rootdirectory: dir } },
    http: { addr: host },
    ...(accounts ? { auth: { htpasswd: { realm: 'lab', path: `${dir}/accounts` } } } : {}),
  };
  if (accounts) writeFileSync(`${dir}/accounts`, accounts);
  writeFileSync(`${dir}/config.yml`, stringify(config));
  const inside = (command: string, ...args: string[]) => [`--net=${netnsFile}`, command, ...args];
  const registry = spawn('nsenter', inside('docker-registry', 'serve', `${dir}/config.yml`), { stdio: 'ignore' });
  const ended = once(registry, 'close');
  const [address = '', port = ''] = host.split(':');
  await lab.eventually('the registry', async () =>
    (await execute('nsenter', inside('busybox', 'nc', '-w', '5', address, port))).code === 0 ? true : undefined,
  );
  return {
    push: async (archive, name, credentials) => {
      const options = ['--quiet', '--dest-tls-verify=false', ...(credentials ? ['--dest-creds', credentials] : [])];
      const copy = inside('skopeo', 'copy', ...options, `docker-archive:${archive}`, `docker://${host}/${name}`);
      const { code, stderr } = await execute('nsenter', copy);
      if (code !== 0) throw new Error(`${name} not pushed: ${stderr}`);
    },
    freeze: () => void registry.kill('SIGSTOP'),
    stop: async () => {
      registry.kill('SIGKILL');
      await ended;
    },
  };
}

/**
 * Reconfigures these peers' agents by restarting their daemons simultaneously. Resolves when the cluster has heard from them
 * again: on a slow host it may have declared them dead meanwhile, and would evict their pods.
 */
export async function configureAgents(lab: Lab, numbers: number[], change: Partial<NodeConfig['agent']>): Promise<void> {
  for (const number of numbers) {
    const { configFile } = lab.state.peers[number - 1]!;
    const config = parse(readFileSync(configFile, 'utf8'));
    Object.assign(config.agent, change);
    writeFileSync(configFile, stringify(config));
  }
  await Promise.all(numbers.map((number) => lab.dev('stop', String(number))));
  const stoppedMs = Date.now();
  await Promise.all(numbers.map((number) => lab.startPeer(String(number))));
  const isNew = (lease: Lease | undefined) => Date.parse(lease?.spec?.renewTime ?? '') > stoppedMs;
  for (const number of numbers) await when(lab, leases, lab.state.peers[number - 1]!.name, isNew, 'kube-node-lease');
}
