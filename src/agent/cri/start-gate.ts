/**
 * containerd lets clients attach only to a running container. So one whose first client must get all output begins with a launcher,
 * which executes the command when the session has sent it a byte.
 */
import { chmod, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { executable } from '../runtime/executable.ts';
import { bindMount, type OciSpec } from '../runtime/spec.ts';
import { candidatePaths } from '../runtime/start-program.ts';

/** The launcher's path in the container. It is on a tmpfs, so nothing is written into the image. */
const gate = '/dev/kontiki-gate';

/** Ctrl-D, which a terminal does not echo. */
export const gateByte: Buffer = Buffer.of(4);

/** Writes the launcher into the bundle. */
export async function withStartGate(spec: OciSpec, bundle: string): Promise<OciSpec> {
  const file = join(bundle, 'gate');
  await writeFile(file, executable('gate'));
  await chmod(file, 0o755);

  const { env, args } = spec.process;
  return {
    ...spec,
    process: { ...spec.process, args: [gate, ...candidatePaths(env, args[0] ?? ''), '', ...args] },
    mounts: [...spec.mounts, bindMount(file, gate, { readOnly: true })],
  };
}
