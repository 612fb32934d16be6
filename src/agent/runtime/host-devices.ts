/** The host's device files. */
import type { Stats } from 'node:fs';
import { lstat, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoring } from '../../lib/errors.ts';
import type { DeviceNode } from './container-edits.ts';
import type { HostDevice } from './spec.ts';

/** Containers have their own terminals, shared memory and queues. */
const skipped = new Set(['pts', 'shm', 'mqueue', 'fd', 'console', 'ptmx']);
const devicesMax = 4_096;

/** All host devices, for privileged containers. */
export async function readHostDevices(dir = '/dev'): Promise<HostDevice[]> {
  const devices: HostDevice[] = [];
  const open = [dir];
  while (open.length && devices.length < devicesMax) {
    const directory = open.pop()!;
    for (const entry of await readdir(directory, { withFileTypes: true })) {
      if (directory === dir && skipped.has(entry.name)) continue;
      const path = join(directory, entry.name);
      if (entry.isDirectory()) open.push(path);
      else if (entry.isCharacterDevice() || entry.isBlockDevice()) devices.push(deviceOf(path, await lstat(path)));
    }
  }
  return devices;
}

/** The device that a path such as /dev/serial/by-id/… resolves to; undefined if there is none. */
export async function readHostDevice(path: string): Promise<HostDevice | undefined> {
  const found = await statsOf(path);
  return found?.isCharacterDevice() || found?.isBlockDevice() ? deviceOf(path, found) : undefined;
}

/** The device nodes for exposing `hostPath`, which may be a directory such as /dev/snd, at `path`. Empty if there are none. */
export async function readDeviceNodes(hostPath: string, path: string, permissions: string): Promise<DeviceNode[]> {
  const single = await readHostDevice(hostPath);
  const found = single ? [single] : (await statsOf(hostPath))?.isDirectory() ? await readHostDevices(hostPath) : [];
  return found.map(({ uid: _uid, gid: _gid, ...device }) => {
    return { ...device, hostPath: device.path, path: path + device.path.slice(hostPath.length), permissions };
  });
}

/** Major and minor of a Linux device number (makedev(3)). */
export function deviceNumbers(rdev: number): { major: number; minor: number } {
  const wide = BigInt(rdev);
  const major = ((wide >> 8n) & 0xfffn) | ((wide >> 32n) & 0xfffff000n);
  const minor = (wide & 0xffn) | ((wide >> 12n) & 0xffffff00n);
  return { major: Number(major), minor: Number(minor) };
}

async function statsOf(path: string): Promise<Stats | undefined> {
  return stat(path).catch(ignoring('ENOENT'));
}

function deviceOf(path: string, stats: Stats): HostDevice {
  const { rdev, mode, uid, gid } = stats;
  return { path, type: stats.isBlockDevice() ? 'b' : 'c', ...deviceNumbers(rdev), fileMode: mode & 0o777, uid, gid };
}
