/** The host of this daemon: its boot, its need for a reboot, and the only code that reboots it. */

import { NodeError } from '../../../lib/node-error.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { HostFacts } from '../../../rpc/messages/reboot.ts';
import type { OwnHost } from '../node.ts';
import { rebootRefusal, type System } from './guard.ts';

/** Of Debian and Ubuntu, and of SUSE. */
const sentinelFiles = ['/var/run/reboot-required', '/run/reboot-needed'];
/** How long the results of programs are reused. A refusal's fix must show soon. */
const reuseMs = { allowed: 5 * 60_000, refused: 30_000, need: 30 * 60_000 };

export class LinuxHost implements OwnHost {
  readonly #system: System;
  readonly #clock: Clock;
  #guard: { refusal: string | undefined; untilMs: number } | undefined;
  #packages: { needReboot: boolean; untilMs: number } | undefined;

  constructor(system: System, clock: Clock) {
    this.#system = system;
    this.#clock = clock;
  }

  async facts(checksNeed: boolean, signal: AbortSignal): Promise<HostFacts> {
    const known = this.#guard;
    const refusal = known && this.#clock.monotonicMs() < known.untilMs ? known.refusal : await this.#checkGuard(signal);
    const needsReboot = checksNeed && (await this.#needsReboot(signal));
    return { bootId: this.#bootId(), ...(refusal && { refusal }), ...(needsReboot && { needsReboot }) };
  }

  async reboot(signal: AbortSignal): Promise<void> {
    const refusal = await this.#checkGuard(signal);
    if (refusal) throw new NodeError('RebootRefused', `this node cannot reboot its host: ${refusal}`);

    // `systemctl reboot` would go through logind and D-Bus. This reaches the systemd that the guard has checked.
    const words = ['start', '--no-block', '--job-mode=replace-irreversibly', 'reboot.target'];
    const result = await this.#system.run('systemctl', words, signal);
    if (result?.code !== 0) throw new NodeError('RebootRefused', `systemctl ${words.join(' ')} failed with ${result?.code}`);
  }

  async #checkGuard(signal: AbortSignal): Promise<string | undefined> {
    const refusal = await rebootRefusal(this.#system, signal);
    this.#guard = { refusal, untilMs: this.#clock.monotonicMs() + (refusal ? reuseMs.refused : reuseMs.allowed) };
    return refusal;
  }

  /** A host that is a PID namespace shares its kernel's boot ID, so the start time of its init counts too. */
  #bootId(): string {
    const { read } = this.#system;
    const init = read('/proc/1/stat') ?? '';
    const startTime = init.slice(init.lastIndexOf(')') + 2).split(' ')[19];
    const kernel = read('/proc/sys/kernel/random/boot_id')?.trim();
    if (!kernel || !startTime) throw new Error('/proc does not identify this boot');
    return `${kernel}/${startTime}`;
  }

  async #needsReboot(signal: AbortSignal): Promise<boolean> {
    const { inodeOf, run } = this.#system;
    if (sentinelFiles.some(inodeOf)) return true;

    const nowMs = this.#clock.monotonicMs();
    if (!this.#packages || nowMs >= this.#packages.untilMs) {
      // Set first, so that a program that hangs fails only one report.
      this.#packages = { needReboot: false, untilMs: nowMs + reuseMs.need };
      // RHEL and its relatives have no such file. The tool also exits with 1 after an error, but then lists no package.
      const result = await run('needs-restarting', ['--reboothint'], signal);
      this.#packages.needReboot = result?.code === 1 && result.stdout.includes('  * ');
    }
    return this.#packages.needReboot;
  }
}
