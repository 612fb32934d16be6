/**
 * A shell loop for a pod with a volume at /data. It overwrites two large files in turn, with random bytes or zeros, and checks
 * the one that it has synced before. It goes on after I/O errors, restarts and failovers.
 */
import * as assert from 'uvu/assert';
import type { Lab } from './lab.ts';

const dir = '/data/bulk';

/** `state` has the number of the last complete round, and the checksum of its file. */
export const bulkWriterScript = ({ fileMiB, pauseSeconds }: { fileMiB: number; pauseSeconds: number }): string => `
  trap exit TERM
  mkdir -p ${dir} && cd ${dir} || exit 1
  round() {
    n=0
    if [ -e state ]; then
      read n synced < state && found=$(md5sum < file-$((n % 2))) || return
      [ "$found" = "$synced" ] || { echo $n >> damaged; sync damaged .; }
    fi
    n=$((n + 1)) source=urandom
    [ $((n % 3)) = 0 ] && source=zero
    dd if=/dev/$source of=file-$((n % 2)) bs=1M count=${fileMiB} conv=notrunc,fsync status=none &&
      synced=$(md5sum < file-$((n % 2))) && echo "$n $synced" > next && sync next && mv next state && sync .
  }
  until [ -e stop ]; do round; sleep ${pauseSeconds} & wait; done`;

/** Waits for a round that begins after this call. Fails if any round has found other data than was synced. */
export async function assertBulkWrites(lab: Lab, pod: string): Promise<void> {
  const run = (script: string) => lab.ok(['exec', pod, '--', 'sh', '-c', `cd ${dir} && ${script}`]);
  let first: number | undefined;
  const damagedRounds = async () => {
    const round = Number.parseInt(await run('cat state'), 10);
    first ??= round;
    return round >= first + 2 ? run('if [ -e damaged ]; then cat damaged; fi') : undefined;
  };
  assert.is(await lab.eventually(`bulk writes in ${pod}`, damagedRounds), '', `${pod} has lost bulk writes`);
}

export async function stopBulkWriter(lab: Lab, pod: string): Promise<void> {
  await lab.ok(['exec', pod, '--', 'touch', `${dir}/stop`]);
}
