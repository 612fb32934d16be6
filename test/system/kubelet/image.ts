/** The image of the generated pods: BusyBox and the programs that report what they see. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import type { Subject } from './generator.ts';

export const image = 'kontiki.test/observer:1';

export const imageOf = ({ name, imageConfig }: Subject): string => (imageConfig ? `kontiki.test/${name}:1` : image);

/** Returns the archive's path. */
export function buildImage(dir: string, subjects: Subject[] = []): string {
  const source = (name: string) => join(import.meta.dirname, name);
  const systemCalls = join(dir, 'system-calls');
  execFileSync('gcc', ['-static', '-o', systemCalls, source('system-calls.c')]);

  const files = {
    'bin/system-calls': { from: systemCalls },
    'bin/observe': { from: source('observe.sh') },
    'bin/observe-host': { from: source('observe-host.sh') },
    'image/data/file': { text: 'from the image\n' },
    'image/data/inner/program': { from: source('observe-host.sh') },
    'image/other/file': { text: 'behind a link\n' },
    'etc/passwd': { text: 'root:x:0:0::/root:/bin/sh\napp:x:1000:1001::/home/app:/bin/sh\n' },
    'etc/group': { text: 'root:x:0:\nwheel:x:10:root\nstaff:x:50:app\napp:x:1001:\n' },
  };
  const base = busyboxImage(image, { files, env: ['FROM_IMAGE=image'], owners: { 'image/data': 1000 } });
  const links = { ...base.links, 'image/link': '/image/other', 'image/data/link': '/etc/passwd' };
  const variants = Object.fromEntries(subjects.flatMap((one) => (one.imageConfig ? [[imageOf(one), one.imageConfig]] : [])));

  const archive = join(dir, 'observer.tar');
  writeImageArchive(archive, { ...base, links, variants });
  return archive;
}

/** The names of the system calls that the host's headers know, by number. */
export function systemCallNames(): Map<string, string> {
  const macros = execFileSync('gcc', ['-E', '-dM', '-'], { input: '#include <sys/syscall.h>', encoding: 'utf8' });
  return new Map([...macros.matchAll(/^#define __NR_(\w+) (\d+)$/gm)].map(([, name, number]) => [number!, name!]));
}
