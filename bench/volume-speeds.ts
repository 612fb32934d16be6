/** A pod's read and write throughput on each kind of local volume, compared with the bare disk. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { commandOf } from '../src/cli/lab-state/state.ts';
import type { Lab } from '../test/support/lab.ts';
import { median } from './measure.ts';

const rounds = 5;
const mebibytes = 128;
const commits = 200;
/** Identifies the process whose view of the volumes is used. */
const sleeper = '987654321';

const manifest = (dir: string) => `apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: speeds }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 512Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: speeds }
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: main
    image: busybox:1
    command: [sleep, "${sleeper}"]
    volumeMounts:
    - { name: claim, mountPath: /mnt/claim }
    - { name: empty, mountPath: /mnt/empty }
    - { name: host, mountPath: /mnt/host }
  volumes:
  - { name: claim, persistentVolumeClaim: { claimName: speeds } }
  - { name: empty, emptyDir: {} }
  - { name: host, hostPath: { path: ${dir} } }
`;

/** Prints a Markdown table of medians. */
export async function measureSpeeds(lab: Lab): Promise<void> {
  const dir = join(lab.dir, 'speeds');
  mkdirSync(dir);
  await lab.ok(['apply', '-f', '-'], { input: manifest(dir) });
  await lab.ok(['wait', 'pod/speeds', '--for=condition=Ready', '--timeout=60s']);
  const pid = readdirSync('/proc').find((name) => Number(name) > 0 && commandOf(Number(name)).at(-1) === sleeper);
  const targetDirs = { 'the disk itself': dir } as Record<string, string>;
  for (const [name, kind] of Object.entries({ hostPath: 'host', emptyDir: 'empty', 'class `local`': 'claim' })) {
    targetDirs[name] = `/proc/${pid}/root/mnt/${kind}`;
  }
  const seconds = new Map(Object.keys(targetDirs).map((name) => [name, [[], [], []] as number[][]]));
  // Interleaved, so that other load on the host affects all equally.
  for (let round = 0; round < rounds; round++) {
    for (const [name, location] of Object.entries(targetDirs)) {
      const file = join(location, 'file');
      const taken = [
        copy('if=/dev/zero', `of=${file}`, 'bs=1M', `count=${mebibytes}`, 'conv=fsync'),
        copy(`if=${file}`, 'of=/dev/null', 'bs=1M', 'iflag=direct'),
        copy('if=/dev/zero', `of=${file}`, 'bs=8k', `count=${commits}`, 'oflag=dsync', 'conv=notrunc'),
      ];
      for (const [index, one] of taken.entries()) seconds.get(name)![index]!.push(one);
      rmSync(file);
    }
  }
  await lab.ok(['delete', 'pod/speeds', 'pvc/speeds']);
  console.log(`\n| through | write ${mebibytes} MiB | read them | write 8 KiB durably |\n|---|---|---|---|`);
  for (const [name, [write, read, commit]] of seconds) {
    const speed = (all: number[]) => `${Math.round(mebibytes / median(all))} MiB/s`;
    console.log(`| ${name} | ${speed(write!)} | ${speed(read!)} | ${((1000 * median(commit!)) / commits).toFixed(2)} ms |`);
  }
}

/** Returns the seconds that dd reports. */
function copy(...words: string[]): number {
  const ddOutput = execFileSync('sh', ['-c', 'LC_ALL=C dd "$@" 2>&1', 'sh', ...words], { encoding: 'utf8' });
  return Number(/([\d.e-]+) s,/.exec(ddOutput)![1]);
}
