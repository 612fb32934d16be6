/** The ports at which programs of this machine accept connections and datagrams. */
import { canonical } from '../../lib/addresses.ts';
import type { Executor } from '../host/types.ts';

export interface Listener {
  protocol: 'TCP' | 'UDP';
  /** 0.0.0.0: every address, of either family. */
  ip: string;
  port: number;
  /** Empty for the kernel's own, and unless they were asked for. */
  pids: readonly number[];
}

/** `processes`: also who listens, for which every process of the machine is looked at. */
export async function readListeners(executor: Executor, { processes = false } = {}): Promise<Listener[]> {
  if (!processes) {
    const { exitCode, stdout } = await executor.run('+sockets', []);
    if (exitCode === 0) return socketsIn(stdout);
    // Some kernels do not tell, and `ss` has other ways.
  }
  const { stdout } = await executor.run('ss', [processes ? '-Hltunp' : '-Hltun']);
  return listenersIn(stdout);
}

/** What `+sockets` of executor.pl has found. Pure. */
export function socketsIn(text: string): Listener[] {
  return text.split('\n').flatMap((line) => {
    const [protocol, port, address = ''] = line.split(' ');
    if (!port) return [];
    const isAny = /^0*$/.test(address);
    return [
      { protocol: protocol === '6' ? 'TCP' : 'UDP', ip: isAny ? anyAddress : addressOf(address), port: Number(port), pids: [] },
    ];
  });
}

function addressOf(digits: string): string {
  const four = /^(?:0{20}f{4})?([\da-f]{8})$/.exec(digits)?.[1];
  if (four) return [...Buffer.from(four, 'hex')].join('.');
  return canonical(digits.match(/.{4}/g)!.join(':'));
}

const anyAddress = '0.0.0.0';

/** What `ss` prints. Pure. */
export function listenersIn(text: string): Listener[] {
  return text.split('\n').flatMap((line) => {
    const [, protocol, address = '', port] = /^(tcp|udp)\s+\S+\s+\d+\s+\d+\s+(\S+):(\d+)\s/.exec(line) ?? [];
    if (!protocol) return [];
    const ip = address.replace(/^\[|\]$/g, '').replace(/\]?%.*$/, '');
    const pids = [...line.matchAll(/\bpid=(\d+)/g)].map(([, pid]) => Number(pid));
    const isAny = ['*', '::', '0.0.0.0'].includes(ip);
    return [{ protocol: protocol === 'tcp' ? 'TCP' : 'UDP', ip: isAny ? anyAddress : ip, port: Number(port), pids }];
  });
}
