/** The device files of the machine that stand behind a path: the file itself, that of a link, or all in a folder. */
import { existsSync } from 'node:fs';
import { AgentError } from '../errors.ts';
import type { DeviceNode } from '../runtime/container-edits.ts';
import { readDeviceNodes } from '../runtime/host-devices.ts';

export interface DevicePath {
  hostPath: string;
  /** Left out: the same. */
  containerPath?: string;
  /** Left out: all. */
  permissions?: string;
}

/** AgentError 'Device' when there is none. */
export async function deviceFiles({ hostPath, containerPath, permissions }: DevicePath): Promise<DeviceNode[]> {
  const nodes = await readDeviceNodes(hostPath, containerPath || hostPath, permissions || 'rwm');
  if (nodes.length > 0) return nodes;
  throw new AgentError('Device', `${hostPath} ${existsSync(hostPath) ? 'is not a device' : 'does not exist'}`);
}

/** Tells whether a device is still the same: the kernel may give a stick that was pulled out another number. */
export function identityOf(files: readonly DeviceNode[]): string {
  const numbers = files.map(({ type, major, minor }) => `${type}${major}:${minor}`);
  return numbers.sort().join();
}
