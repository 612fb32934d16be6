/** Checks that the container runtime at `agent.runtimeEndpoint` responds and is configured for pods. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { CriClient, infoOf } from '../agent/cri/client.ts';
import { dirsIn } from '../agent/cri/cni-plugin.ts';
import { errorMessage } from '../lib/errors.ts';
import { type Finding, good, problem } from './finding.ts';

const about = 'container runtime';

/** The configuration that containerd reports. */
interface Settings {
  cni?: { useInternalLoopback?: boolean };
  containerd?: { runtimes?: Record<string, { options?: { SystemdCgroup?: boolean } | null }> };
  sandboxImage?: string;
}

export async function examineContainerRuntime(endpoint: string | undefined, responseMs = 5_000): Promise<Finding[]> {
  if (!endpoint) return [];
  const client = new CriClient(endpoint);
  const options = { timeoutMs: responseMs };
  try {
    const { runtimeName = '', runtimeVersion = '' } = await client.call('Version', {}, options);
    const { status, info } = await client.call('Status', { verbose: true }, options);
    const unready = status?.conditions?.find(({ type, status }) => type === 'RuntimeReady' && !status);
    const why = unready?.message || unready?.reason;
    if (unready) return [problem(about, `${runtimeName} is not ready: ${why}`, 'fix this, then restart the runtime')];
    const settings = infoOf(info, 'config') as Settings;
    const handlers = Object.keys(settings.containerd?.runtimes ?? {});
    const classes = handlers.length > 0 ? `; RuntimeClass handlers: ${handlers.join(', ')}` : '';
    return [
      good(about, `${runtimeName} ${runtimeVersion} is ready${classes}`),
      ...(settings.cni && !settings.cni.useInternalLoopback ? examinePlugin(dirsIn(info).binDir) : []),
      ...examineCgroupDriver(settings),
      ...(await examineSandboxImage(client, settings, responseMs)),
    ];
  } catch (error) {
    const fix =
      'start the runtime (containerd: systemctl start containerd), or correct agent.runtimeEndpoint; running containers are not affected';
    return [problem(about, errorMessage(error), fix)];
  }
}

/** containerd itself brings up each pod's loopback device, with a CNI plugin. */
function examinePlugin(binDir: string): Finding[] {
  if (existsSync(join(binDir, 'loopback'))) return [];
  const fix = `apt install containernetworking-plugins; if they are not installed in ${binDir}, link the plugin: ln -s /usr/lib/cni/loopback ${binDir}/`;
  return [problem(about, `the loopback CNI plugin is missing from ${binDir}, so no pod can start`, fix)];
}

function examineCgroupDriver({ containerd }: Settings): Finding[] {
  const wrong = Object.entries(containerd?.runtimes ?? {}).filter(([, { options }]) => options?.SystemdCgroup);
  return wrong.map(([name]) =>
    problem(
      about,
      `runtime ${name} uses the systemd cgroup driver, but Kontiki requires cgroupfs`,
      `set SystemdCgroup = false for ${name} in containerd's configuration, and restart containerd`,
    ),
  );
}

/** No pod would start without access to this image's registry. */
async function examineSandboxImage(client: CriClient, { sandboxImage }: Settings, timeoutMs: number): Promise<Finding[]> {
  if (!sandboxImage) return [];
  const { image } = await client.call('ImageStatus', { image: { image: sandboxImage } }, { timeoutMs });
  if (image?.id) return [];
  const fix = 'if this node cannot reach that registry: ctr -n k8s.io images import FILE, or set sandbox_image';
  return [{ ...good(about, `the sandbox image ${sandboxImage} will be pulled for the first pod`), fix }];
}
