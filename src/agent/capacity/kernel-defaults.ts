/** The sysctls that the kubelet and kube-proxy set on every node, and that workloads therefore expect. They last until the next boot. */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';

type Rule = (current: number) => number;

/** The kernel starts with 0, so another value is the administrator's choice. */
function unlessSet(wanted: number): Rule {
  return (current) => current || wanted;
}

/** 0 means no limit. */
function atLeast(wanted: number): Rule {
  return (current) => current && Math.max(current, wanted);
}

const kubeletRules = {
  'vm.overcommit_memory': unlessSet(1),
  'kernel.panic': unlessSet(10),
  'kernel.panic_on_oops': unlessSet(1),
};

function rules(cpus: number): Record<string, Rule> {
  const connections = Math.max(131_072, 32_768 * cpus);
  return {
    ...kubeletRules,
    'net.netfilter.nf_conntrack_max': atLeast(connections),
    'net.netfilter.nf_conntrack_buckets': atLeast(connections / 4),
  };
}

/** Whether this node is the host's own service. Nodes of local clusters and in containers share the kernel with others. */
export function ownsKernel(env = process.env, root = '/proc/sys'): boolean {
  // Only the initial network namespace has this file.
  return Boolean(env.KONTIKI_SERVICE) && !env.KONTIKI_CONTAINER && existsSync(join(root, 'net/core/netdev_max_backlog'));
}

/** Logs what it cannot set. */
export async function setKernelDefaults(logger: Logger, root = '/proc/sys', cpus = availableParallelism()): Promise<void> {
  for (const [name, rule] of Object.entries(rules(cpus))) {
    const file = join(root, ...name.split('.'));
    try {
      const before = Number(await readFile(file, 'utf8'));
      const now = rule(before);
      if (now === before) continue;

      await writeFile(file, String(now));
      logger.info({ before, now }, `set ${name}`);
    } catch (error) {
      logger.warn({ code: 'SysctlNotSet', name }, `failed to set ${name}: ${errorMessage(error)}`);
    }
  }
}
