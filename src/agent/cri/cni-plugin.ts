/**
 * Attaches the pods of a CRI runtime to the node's pod network. Such a runtime calls CNI plugins, so the agent installs
 * cni-plugin.pl, which calls back to it.
 */

import { mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { writeAtomic } from '../../host/linux/durable-file.ts';
import { standaloneProgram } from '../../host/linux/perl/programs.ts';
import { replaceAtomically } from '../../lib/files/sync.ts';
import { familyOf } from '../../lib/net/addresses.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { NetworkError, ownConfiguration, type PodNetwork } from '../../network/index.ts';
import { podPaths } from '../pod-facts/record.ts';
import { infoOf } from './client.ts';

const cniVersion = '1.0.0';
const pluginName = 'kontiki';
/** Defaults for runtimes that do not report their directories. */
const usualDirs = { binDir: '/opt/cni/bin', confDir: '/etc/cni/net.d' };

/** Installs the plugin and its configuration in the directories from the `info` of the runtime's status. */
export async function installPlugin(info: Record<string, string>, agentSocket: string): Promise<void> {
  const { binDir, confDir } = dirsIn(info);
  for (const dir of [binDir, confDir]) await mkdir(dir, { recursive: true });
  const text = standaloneProgram('cni-plugin.pl');
  await replaceAtomically(join(binDir, pluginName), (temporary) => writeFile(temporary, text, { mode: 0o755, flush: true }));
  const configuration = { cniVersion, name: pluginName, plugins: [{ type: pluginName, agentSocket }] };
  await writeAtomic(join(confDir, ownConfiguration), `${JSON.stringify(configuration, null, 2)}\n`);
}

export async function removePlugin(info: Record<string, string> | undefined): Promise<void> {
  const { binDir, confDir } = dirsIn(info);
  for (const file of [join(confDir, ownConfiguration), join(binDir, pluginName)]) await rm(file, { force: true });
}

/** The runtime's CNI plugin and configuration directories. Since 2.1 containerd has a list of plugin directories. */
export function dirsIn(info: Record<string, string> | undefined): typeof usualDirs {
  const { cni = {} } = infoOf(info, 'config') as { cni?: { binDir?: string; binDirs?: string[]; confDir?: string } };
  return {
    binDir: cni.binDir || cni.binDirs?.[0] || usualDirs.binDir,
    confDir: cni.confDir || usualDirs.confDir,
  };
}

export interface PluginRequest {
  podUid: string;
  /** The file of the network namespace that the runtime has made. */
  netns: string;
  /** The name of the device that the runtime expects. */
  device: string;
}

/** Attaches a pod's network namespace and returns the CNI result. `pod` is undefined if this node does not know it. */
export async function connectPod(
  { network, dataDir }: { network: PodNetwork; dataDir: string },
  { podUid, netns, device }: PluginRequest,
  pod: Pod | undefined,
): Promise<object> {
  if (!pod) throw new NetworkError('Network', `no pod with UID ${podUid} on this node`, { podUid });
  const paths = podPaths(dataDir, podUid);
  await mkdir(dirname(paths.netns), { recursive: true, mode: 0o700 });
  // A link does not keep the namespace when the runtime removes it.
  await rm(paths.netns, { force: true });
  await symlink(netns, paths.netns);
  const { ips } = await network.attach(podUid, paths.netns, { pod, isForRuntime: true });
  return {
    cniVersion,
    interfaces: [{ name: device, sandbox: netns }],
    ips: ips.map((ip) => ({ address: `${ip}/${familyOf(ip) === 'IPv4' ? 32 : 128}`, interface: 0 })),
  };
}
