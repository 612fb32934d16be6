/** Converts a device plugin's Allocate response to container edits. */
import { mkdir, stat } from 'node:fs/promises';
import { errorCode } from '../../lib/errors.ts';
import { AgentError } from '../errors.ts';
import type { DeviceAnswer } from '../pod-facts/pod-devices.ts';
import type { ContainerEdits } from '../runtime/container-edits.ts';
import { bindMount } from '../runtime/spec.ts';
import { deviceFiles } from './device-files.ts';

/** `onNode` maps a standard kubelet path to this host. AgentError 'Device' if the host lacks something in the response. */
export async function allocateResponseEdits(answer: DeviceAnswer, onNode: (path: string) => string): Promise<ContainerEdits> {
  const { envs = {}, mounts = [], devices = [], annotations = {}, cdiDevices = [] } = answer;
  const nodes = devices.map(({ hostPath = '', containerPath, permissions }) =>
    deviceFiles({ hostPath: onNode(hostPath), containerPath: containerPath || hostPath, ...(permissions && { permissions }) }),
  );
  const binds = mounts.map(async ({ hostPath = '', containerPath = hostPath, readOnly = false }) => {
    if (!hostPath.startsWith('/') || !containerPath.startsWith('/'))
      throw new AgentError('Device', `invalid mount from "${hostPath}" to "${containerPath}": both paths must be absolute`);
    const source = onNode(hostPath);
    await ensure(source);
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

/** A missing source is created as a directory, as container engines do. */
async function ensure(path: string): Promise<void> {
  const isMissing = await stat(path).then(
    () => false,
    (error) => {
      if (errorCode(error) === 'ENOENT') return true;
      throw error;
    },
  );
  if (isMissing) await mkdir(path, { recursive: true });
}
