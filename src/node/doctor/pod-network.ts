/** Looks whether the CNI plugins that shall connect this machine's pods are there, and their configuration is right. */
import { NetworkFolder } from '../../agent/cni/network-folder.ts';
import { pluginProgram } from '../../agent/cni/plugins.ts';
import { AgentError } from '../../agent/errors.ts';
import type { NodeConfig } from '../config/config.ts';
import { type Finding, good, problem } from './finding.ts';

type Settings = Pick<NodeConfig['agent'], 'network' | 'cni'>;

const about = 'pod network';

export async function examinePodNetwork({ network, cni }: Settings): Promise<Finding[]> {
  if (network !== 'cni') return [];
  const cure = 'fix that file, or remove it if its network is no longer used';
  try {
    const list = await new NetworkFolder(cni.confDir).first();
    if (!list) {
      const how =
        "apply your CNI plugin's manifest (kubectl apply -f …), whose pods write the configuration; or remove agent.network from the node configuration";
      return [problem(about, `no CNI configuration in ${cni.confDir}, so pods cannot start`, how)];
    }
    const found = await Promise.allSettled(list.plugins.map(({ type }) => pluginProgram(type, cni.binDirs)));
    const missing = found.flatMap((result) => (result.status === 'rejected' ? [(result.reason as Error).message] : []));
    if (missing.length > 0)
      return missing.map((message) =>
        problem(about, message, "apt install containernetworking-plugins, or reapply your CNI plugin's manifest"),
      );
    const types = list.plugins.map(({ type }) => type).join(', ');
    return [good(about, `CNI network ${list.name}, with plugins ${types}`)];
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return [problem(about, error.message, cure)];
  }
}
