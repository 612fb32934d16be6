/** hostPath volumes. */
import { mkdir, stat, writeFile } from 'node:fs/promises';
import { errorCode, ignoring } from '../../../lib/errors.ts';
import { AgentError } from '../../errors.ts';
import type { KubeletDir } from '../csi/kubelet-dir.ts';
import { provideHostFile } from '../host-file.ts';
import type { VolumeType } from '../volume-type.ts';

export interface HostPathVolumesOptions {
  /** CSI drivers mount kubelet directories, which have other paths here. */
  kubeletDir: KubeletDir;
}

export function hostPathVolumes({ kubeletDir }: HostPathVolumesOptions): VolumeType {
  return {
    async setUp({ volume, pod, dir }) {
      const { path, type = '' } = volume.hostPath!;
      const pathOnHost = kubeletDir.onHost(path);
      if (pathOnHost !== path) await kubeletDir.prepare();
      if (type === 'File') await provideHostFile({ volume, pod, dir }, pathOnHost);
      await checkHostPath(pathOnHost, type);
    },
    source: async ({ volume }) => kubeletDir.onHost(volume.hostPath!.path),
    hasMounts: true,
  };
}

/** The path must have the requested type; `…OrCreate` creates it. Without a type, a missing path becomes a directory. */
export async function checkHostPath(path: string, type: string): Promise<void> {
  const found = await stat(path).catch(ignoring('ENOENT'));
  const wrong = (what: string) => new AgentError('Volume', `hostPath type check failed: ${path} is not a ${what}`);
  switch (type) {
    case '':
      if (!found) await mkdir(path, { recursive: true, mode: 0o755 });
      return;
    case 'DirectoryOrCreate':
      if (!found) await mkdir(path, { recursive: true, mode: 0o755 });
      else if (!found.isDirectory()) throw wrong('directory');
      return;
    case 'FileOrCreate':
      if (!found) {
        // The parent directory must already exist.
        await writeFile(path, '', { mode: 0o644, flag: 'a' }).catch((error: unknown) => {
          if (errorCode(error) !== 'ENOENT') throw error;
          throw new AgentError('Volume', `open ${path}: no such file or directory`);
        });
      } else if (!found.isFile()) throw wrong('file');
      return;
    case 'Directory':
      if (!found?.isDirectory()) throw wrong('directory');
      return;
    case 'File':
      if (!found?.isFile()) throw wrong('file');
      return;
    case 'Socket':
      if (!found?.isSocket()) throw wrong('socket file');
      return;
    case 'CharDevice':
      if (!found?.isCharacterDevice()) throw wrong('character device');
      return;
    case 'BlockDevice':
      if (!found?.isBlockDevice()) throw wrong('block device');
      return;
    default:
      throw new AgentError('Volume', `unknown hostPath type "${type}"`);
  }
}
