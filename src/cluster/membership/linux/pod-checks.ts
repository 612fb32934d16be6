/** Whether a new node could run pods: loads their network rules, and runs a container. */
import { randomUUID } from 'node:crypto';
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { checkMemoryController, type TrialFailure, tryContainer } from '../../../agent/runtime/trial-container.ts';
import { type NodeConfig, pathsOf } from '../../../config/config.ts';

/** After other failures nothing was tested. The agent tries again, and reports them in the Node's Ready condition. */
const refusals: TrialFailure['code'][] = ['cgroups', 'overlay', 'noexec', 'runtime', 'confinement'];

/** Each with its cause and fix. */
export async function podProblems(config: NodeConfig): Promise<string[]> {
  const { kernelFix, probeKernel } = await import('../../../network/kernel-features.ts');
  const { missing } = probeKernel(config.cluster.podCidr);
  if (missing.length > 0) return [`this kernel lacks features that pods need: ${missing.join(', ')}; ${kernelFix()}`];

  const failure = await containerFailure(config);
  if (!failure || !refusals.includes(failure.code)) return [];
  return [`containers cannot start: ${failure.cause}; ${failure.fix}`];
}

/** Creates neither the data directory nor the node's cgroup. */
export function containerFailure({ dataDir, agent }: NodeConfig): Promise<TrialFailure | undefined> {
  if (agent.runtimeEndpoint) return checkMemoryController();

  let dir = pathsOf(dataDir).agent;
  while (!existsSync(dir)) dir = dirname(dir);
  const name = `trial-container-${randomUUID()}`;
  return tryContainer({ runtime: agent.runtime, scratchDir: join(realpathSync(dir), `.${name}`), cgroup: name });
}
