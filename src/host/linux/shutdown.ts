/** The host's shutdown under systemd. */

import { hash } from 'node:crypto';
import { promisify } from 'node:util';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorCode } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { backoffMs } from '../../lib/time/backoff.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { execFile } from './processes/spawn.ts';

const run = promisify(execFile);
const responseMs = 5_000;
const ownUnit = 'kontiki.service';
export const stopOrderPrefix = 'kontiki-stop-order-';
/** Most services start soon after the boot. */
const reorderMs = { first: 5_000, max: 300_000 };

/** Whether the host is shutting down or rebooting, not just the daemon. A Kontiki container ends with the daemon. */
export async function isHostShuttingDown(systemctl = 'systemctl'): Promise<boolean> {
  if (process.env.KONTIKI_CONTAINER) return true;
  // It exits non-zero unless the system is healthy, but always prints the state.
  const { stdout } = await run(systemctl, ['is-system-running'], { timeout: responseMs }).catch((error) => {
    if (errorCode(error) === 'ENOENT') return { stdout: '' };
    return error as { stdout: string };
  });
  return stdout.trim() === 'stopping';
}

/** Makes systemd stop the daemon before all other services, since pods may need any of them: a VPN, iSCSI, a file server. */
export function keepStopOrder(logger: Logger): RepeatingTask {
  let runs = 0;
  const task = new RepeatingTask({
    health: undefined,
    clock: systemClock,
    intervalMs: () => backoffMs(runs++, reorderMs.first, reorderMs.max),
    run: setStopOrder,
    onError: (error) => logger.warn({ error }, "failed to order the host's services after the pods for a shutdown; retrying"),
  });
  if (process.env.KONTIKI_SERVICE === 'systemd') task.start();
  return task;
}

/** A transient unit has the order. `After=` in the daemon's own unit would also delay its start, and needs the services' names. */
export async function setStopOrder(signal: AbortSignal): Promise<void> {
  const options = { timeout: responseMs, signal };
  async function units(...words: string[]): Promise<string[]> {
    const { stdout } = await run('systemctl', [...words, '--plain', '--no-legend', '--full'], options);
    return stdout.match(/(?<=^\s*)\S+/gm) ?? [];
  }

  const active = await units('list-units', '--type=service,target', '--state=active');
  const former = active.filter((unit) => unit.startsWith(stopOrderPrefix));
  // These start after the daemon, and would form a cycle.
  const excluded = new Set([ownUnit, ...former, ...(await units('list-dependencies', '--before', '--all', ownUnit))]);
  // systemd-run unescapes the names.
  const after = active.flatMap((unit) => (excluded.has(unit) ? [] : unit.replaceAll('\\', '\\\\'))).join(' ');

  const name = `${stopOrderPrefix}${hash('sha256', after).slice(0, 8)}.service`;
  if (!former.includes(name)) {
    const properties = ["Description=Kontiki's pods stop before other services", `Before=${ownUnit}`, `After=${after}`];
    const flags = [`--unit=${name}`, '--remain-after-exit', '--collect', ...properties.map((one) => `--property=${one}`)];
    await run('systemd-run', [...flags, '/bin/sh', '-c', ':'], options);
  }

  const outdated = former.filter((unit) => unit !== name);
  if (outdated.length > 0) await run('systemctl', ['stop', '--no-block', ...outdated], options);
}
