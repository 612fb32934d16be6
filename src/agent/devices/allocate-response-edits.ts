/** Converts a device plugin's Allocate response to container edits. */
import { userFiles } from '../../host/linux/file-systems/user-files.ts';
import { ignoring } from '../../lib/errors.ts';
import { AgentError } from '../errors.ts';
import type { DeviceResponse } from '../pod-facts/pod-devices.ts';
import type { ContainerEdits } from '../runtime/container-edits.ts';
import { bindMount } from '../runtime/spec.ts';
import { deviceFiles } from './device-files.ts';

/** `onNode` maps a standard kubelet path to this host. AgentError 'Device' if the host lacks something in the response. */
export async function allocateResponseEdits(response: DeviceResponse, onNode: (path: string) => string): Promise<ContainerEdits> {
  const { envs = {}, mounts = [], devices = [], annotations = {}, cdiDevices = [] } = response;
  const nodes = devices.map(({ hostPath = '', containerPath, permissions }) =>
    deviceFiles({ hostPath: onNode(hostPath), containerPath: containerPath || hostPath, ...(permissions && { permissions }) }),
  );
  const binds = mounts.map(async ({ hostPath = '', containerPath = hostPath, readOnly = false }) => {
    if (!hostPath.startsWith('/') || !containerPath.startsWith('/'))
      throw new AgentError('Device', `invalid mount from "${hostPath}" to "${containerPath}": both paths must be absolute`);
    const source = onNode(hostPath);
    // A missing source is created as a directory, as container engines do.
    if (!(await userFiles.stat(source).catch(ignoring('ENOENT')))) await userFiles.mkdir(source, 0o755);
    return bindMount(source, containerPath, { readOnly });
  });
  return {
    env: envs,
    annotations,
    deviceNodes: (await Promise.all(nodes)).flat(),
    mounts: await Promise.all(binds),
    cdiDevices: cdiDevices.flatMap(({ name }) => name ?? []),
  };
}
