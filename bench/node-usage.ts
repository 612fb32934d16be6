/** The CPU time and memory of all processes on the nodes of a local cluster. */
import { readFileSync } from 'node:fs';
import { errorCode } from '../src/lib/errors.ts';
import { LabNetwork } from '../src/local-cluster/network.ts';
import { execute, type Lab } from '../test/support/lab.ts';
import { cpuNs, treeOf } from './process-usage.ts';

export const parts = ['daemon', 'agent', 'dns', 'other'] as const;

export interface Usage {
  part: (typeof parts)[number];
  /** Includes children that have exited. */
  cpuMs: number;
  /** Anonymous PSS. File pages are excluded: local nodes share them, and the kernel drops them at will. */
  memoryMb: number;
}

/** Empty if the process has just exited. */
function unlessGone<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ESRCH') return [];
    throw error;
  }
}

function usageOf(pid: number): Usage {
  const read = (name: string) => readFileSync(`/proc/${pid}/${name}`, 'utf8');
  const program = /\/(main|agent|dns)[\w-]*\.js\0/.exec(read('cmdline'))?.[1] ?? 'other';
  const childTicks = read('stat').split(') ').at(-1)!.split(' ').slice(13, 15).map(Number);
  return {
    part: program === 'main' ? 'daemon' : (program as Usage['part']),
    cpuMs: cpuNs(pid) / 1e6 + (childTicks[0]! + childTicks[1]!) * 10,
    memoryMb: Number(/^Pss_Anon:\s+(\d+)/m.exec(read('smaps_rollup'))?.[1] ?? 0) / 1024,
  };
}

/** Some processes of a node are not children of its daemon, and some of these children have another network namespace. */
export async function usages(lab: Lab): Promise<Usage[]> {
  const network = new LabNetwork(lab.state.id);
  const listed = lab.state.peers.map(({ number }) =>
    execute('ip', ['netns', 'pids', network.peer(number).netnsFile.split('/').at(-1)!]),
  );
  const pids = (await Promise.all(listed)).flatMap(({ stdout }) => stdout.match(/\d+/g) ?? []);
  const all = new Set(pids.flatMap((pid) => unlessGone(() => treeOf(Number(pid)))));
  return [...all].flatMap((pid) => unlessGone(() => [usageOf(pid)]));
}

export const sum = (list: readonly Usage[], key: 'cpuMs' | 'memoryMb') => list.reduce((total, usage) => total + usage[key], 0);
