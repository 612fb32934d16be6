/** Checks the pod network: the CNI plugins and their configuration, if there are any, and whether real packets pass. */

import type { NodeConfig } from '../config/config.ts';
import { OperationalError } from '../host/errors.ts';
import { errorMessage } from '../lib/errors.ts';
import { type ConnectionResult, networkFix } from '../machinery/network/network-probe.ts';
import { listed } from '../machinery/values/words.ts';
import { NetworkDir, pluginProgram } from '../network/index.ts';
import { type Finding, good, problem, warning } from './finding.ts';

type Settings = Pick<NodeConfig['agent'], 'network' | 'cni'>;

const about = 'pod network';

export async function examinePodNetwork({ network, cni }: Settings): Promise<Finding[]> {
  if (network !== 'cni') return [];
  const fix = 'fix that file, or remove it if its network is no longer used';
  try {
    const list = await new NetworkDir(cni.confDir).first();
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
    if (!(error instanceof OperationalError)) throw error;
    return [problem(about, error.message, fix)];
  }
}

/** `test` has the agent send its probes now. */
export async function examinePodTraffic({ network }: Settings, test: () => Promise<ConnectionResult>): Promise<Finding[]> {
  const about = 'pod traffic';
  if (network === 'cni') {
    const text = 'not tested: nodes with CNI plugins run no probe, so this node stays Ready if its pods are cut off';
    return [warning(about, text, "use the plugin's own health checks, or test two pods with kontiki why connection")];
  }
  let result: ConnectionResult;
  try {
    result = await test();
  } catch (error) {
    return [problem(about, `the agent failed to send probes: ${errorMessage(error)}`, 'kontiki logs')];
  }
  const { paths, unprobed, problem: known } = result;
  if (unprobed) return [warning(about, `not tested: ${unprobed}`, 'try again in a few seconds; then see kontiki logs')];
  if (known) return [problem(about, known.message, networkFix(known.reason))];
  const names = (some: typeof paths) =>
    listed([...new Set(some.map(({ node, service }) => (service ? 'a ClusterIP' : `pods on ${node}`)))]);
  const lost = paths.filter(({ outcome }) => outcome !== 'ok');
  if (lost.length === 0) return [good(about, `small and full-size packets pass from a pod to ${names(paths)}`)];
  const packets = lost.every(({ outcome }) => outcome === 'large') ? 'full-size packets' : 'packets';
  const fix = 'the faulty node names the cause within 15 s: see kontiki alert list';
  return [problem(about, `${packets} from a pod to ${names(lost)} are lost`, fix)];
}
