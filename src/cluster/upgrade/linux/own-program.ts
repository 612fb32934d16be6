/**
 * The single binary that this daemon runs from, and how it is replaced. Next to it are:
 *   kontiki.next    the new binary on trial; `kontiki` is then a script that starts it and counts the starts
 *   kontiki.old     the previous binary
 *   kontiki.starts  one line per trial start; deleting it ends the trial
 *   kontiki.works   exists once the new daemon works; not empty once its trial pod has run
 *   kontiki.trial   the upgrade's ID and outcome
 */

import { existsSync } from 'node:fs';
import { access, link, open, rename, rm, writeFile } from 'node:fs/promises';
import { constants, setPriority } from 'node:os';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { configFileOf } from '../../../config/linux/config-file.ts';
import { readIfExists } from '../../../host/linux/durable-file.ts';
import { execFile } from '../../../host/linux/processes/spawn.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { digestOf } from '../../../lib/files/file-digest.ts';
import * as shape from '../../../lib/files/shape.ts';
import { parseDisposable } from '../../../lib/files/stored-file.ts';
import { sync } from '../../../lib/files/sync.ts';
import { NodeError } from '../../../lib/node-error.ts';
import type { ProgramFacts } from '../../../records/cluster-records.ts';
import { configRefusal } from './config-check.ts';
import { ensureRootOwns, installFile, installProgram } from './installed-file.ts';

/** The files that an upgrade leaves next to the binary. */
export const besideProgram = ['.new', '.next', '.old', '.starts', '.works', '.trial'];

/** The exit code (EX_TEMPFAIL) of a daemon whose binary was replaced. The service manager then starts the new one. */
export const replacedCode = 75;

/** How long a new daemon may take to work, and the cluster to confirm it, which normally takes 15 s. */
const usual = { startsMax: 2, worksSeconds: 120, confirmedSeconds: 420 };
/** The first start unpacks 270 MB. */
const unpackTimeoutMs = 5 * 60_000;
/** A host without udev may lack /dev/stdin. */
const standardInput = '/proc/self/fd/0';

interface Trial {
  order: string;
  build: string;
  failed?: Omit<NonNullable<ProgramFacts['failed']>, 'order'>;
}

const trialShape = shape.object({ order: shape.string, build: shape.string, failed: shape.optional(shape.object()) });

export type Program = Pick<InstalledBinary, keyof InstalledBinary>;

export class InstalledBinary {
  /** Undefined when Kontiki may not replace the binary itself. */
  readonly file: string | undefined;
  readonly #known: Omit<ProgramFacts, 'failed'>;
  readonly #limits: typeof usual;
  /** The rejected trial, in case it cannot be persisted. */
  #refused: Trial | undefined;

  /**
   * `url`: of the running code. The binary's launcher sets the first two variables (scripts/package/unpack.sh), the service files
   * the third.
   */
  constructor(env: NodeJS.ProcessEnv = process.env, url = import.meta.url, limits = usual) {
    this.#limits = limits;
    const { KONTIKI_FILE: started, KONTIKI_BUILD: build, KONTIKI_SERVICE: service, KONTIKI_CONTAINER: container } = env;
    const architecture = process.arch === 'arm64' ? 'arm64' : 'amd64';
    const isOurs = started && /^\/[\w./-]+$/.test(started) && build && service && !container;
    this.file = isOurs ? started.replace(/\.next$/, '') : undefined;
    const owner = url.startsWith('file:///usr/lib/kontiki/') ? 'apt' : isOurs ? 'kontiki' : 'other';
    this.#known = { owner, architecture, ...(build ? { build } : {}) };
  }

  get build(): string | undefined {
    return this.#known.build;
  }

  get facts(): ProgramFacts {
    const trial = this.#refused ?? this.#trial();
    // The leader waits for the new build, so it also waits for the pod.
    if (this.awaitsPod) return { ...this.#known, build: undefined };
    if (!trial || (trial.build === this.#known.build && !trial.failed)) return this.#known;
    return { ...this.#known, failed: { order: trial.order, ...(trial.failed ?? { what: 'returned' }) } };
  }

  async nextDigest(): Promise<string | undefined> {
    const path = `${this.#binaryPath()}.next`;
    return existsSync(path) ? digestOf(path) : undefined;
  }

  discardNext(): Promise<void> {
    return this.#remove('.next');
  }

  /** `rest` gets the number of bytes that are already there. */
  async appendNext(rest: (from: number) => AsyncIterable<Uint8Array>): Promise<void> {
    await using target = await open(`${this.#binaryPath()}.next`, 'a', 0o755);
    for await (const chunk of rest((await target.stat()).size)) await target.writeFile(chunk);
    await target.sync();
  }

  /** Running a binary also unpacks it, which keeps the restart short. */
  async versionOf(suffix: '.next' | '.old', signal?: AbortSignal): Promise<string> {
    const program = `${this.#binaryPath()}${suffix}`;
    const tried = promisify(execFile)(program, ['--version'], { timeout: unpackTimeoutMs, signal });
    // Pods take priority.
    if (tried.child.pid !== undefined) setPriority(tried.child.pid, constants.priority.PRIORITY_BELOW_NORMAL);
    const { stdout } = await tried.catch((error: Error & { stderr?: string; killed?: boolean }) => {
      if (error.killed)
        throw new NodeError('UpgradeRefused', `${program} --version timed out after ${unpackTimeoutMs / 1_000} s`, {}, error);
      const why = error.stderr?.trim() || `the binary does not run on this node: ${errorMessage(error)}`;
      throw new NodeError('UpgradeRefused', why, {}, error);
    });
    return stdout.trim();
  }

  /** Queries a binary about this node's configuration file and the cluster's `settings`. Throws NodeError 'UpgradeRefused'. */
  async checkConfig(suffix: '.next' | '.old', settings: object | undefined, signal: AbortSignal): Promise<void> {
    const program = `${this.#binaryPath()}${suffix}`;
    const file = configFileOf(process.argv);

    const responses = await Promise.all([
      file && configRefusal({ program, file }, signal),
      settings && this.settingsRefusal(suffix, settings, signal),
    ]);

    const refusals = responses.filter(Boolean);
    if (refusals.length > 0) throw new NodeError('UpgradeRefused', refusals.join('\n'));
  }

  /** The settings have the keys of a configuration file. They contain secrets, so they are not written to disk. */
  async settingsRefusal(suffix: '.next' | '.old', settings: object, signal?: AbortSignal): Promise<string | undefined> {
    const program = `${this.#binaryPath()}${suffix}`;
    const refusal = await configRefusal({ program, file: standardInput, input: JSON.stringify(settings) }, signal);
    return refusal?.replace(standardInput, 'ClusterSettings');
  }

  /** `next` must be complete. It runs at the next start. */
  async try(trial: Trial): Promise<void> {
    const binaryPath = this.#binaryPath();
    // The script would mistake itself for the old binary.
    if (this.isOnTrial) throw new Error('another version is still awaiting confirmation');
    this.#refused = undefined;
    await this.#remove('.starts', '.works', '.old');
    await ensureRootOwns(binaryPath);
    // Not every file system has hard links.
    await link(binaryPath, `${binaryPath}.old`).catch(() => installProgram(binaryPath, `${binaryPath}.old`));
    await this.#note(trial);
    // Both binaries must be on disk before the script that chooses between them.
    for (const path of [`${binaryPath}.next`, dirname(binaryPath)]) await sync(path);
    await installFile(binaryPath, trialScript(binaryPath, this.#limits), 0o755);
  }

  /** Signals that the daemon works: see trialScript. */
  async works(): Promise<void> {
    if (!this.isOnTrial) return;
    if (this.#trial()?.build === this.#known.build) await writeFile(`${this.#binaryPath()}.works`, '', { flag: 'a' });
    // The old binary is back.
    else await this.#remove('.next', '.starts', '.works');
  }

  /** This is the new binary, and no pod has run under it yet. */
  get awaitsPod(): boolean {
    return this.isOnTrial && this.#trial()?.build === this.#known.build && !readIfExists(`${this.file}.works`);
  }

  endPodTrial(): Promise<void> {
    return writeFile(`${this.#binaryPath()}.works`, 'pod\n');
  }

  get isOnTrial(): boolean {
    return this.file !== undefined && readIfExists(`${this.file}.starts`) !== undefined;
  }

  /** The ID of the upgrade that started the latest trial. */
  get triedFor(): string | undefined {
    return this.#trial()?.order;
  }

  /** Ends the trial after the cluster has accepted the new binary. */
  async confirm(): Promise<void> {
    // First: the process that waits for the end of the trial would restore the old binary.
    await this.#remove('.starts');
    await this.#move('.next', '');
    await this.#remove('.works', '.trial');
  }

  /** Rolls back: the old binary runs at the next start. */
  async goBack(): Promise<void> {
    await access(`${this.#binaryPath()}.old`);
    await this.#remove('.starts');
    await this.#move('.old', '');
    await this.#remove('.next', '.works', '.trial');
  }

  /** Records why this node rejects an upgrade. */
  async refuse(trial: Required<Trial>): Promise<void> {
    this.#refused = trial;
    // An unwritable disk may be the very reason.
    await this.#note(trial).catch(() => undefined);
  }

  #trial(): Trial | undefined {
    const text = this.file === undefined ? undefined : readIfExists(`${this.file}.trial`);
    // A power failure may have truncated it.
    return parseDisposable(text, trialShape);
  }

  #note(trial: Trial): Promise<void> {
    return writeFile(`${this.#binaryPath()}.trial`, JSON.stringify(trial), { flush: true });
  }

  #binaryPath(): string {
    if (this.file === undefined) throw new Error('this binary is not managed by kontiki upgrade');
    return this.file;
  }

  async #remove(...suffixes: string[]): Promise<void> {
    for (const suffix of suffixes) await rm(`${this.#binaryPath()}${suffix}`, { force: true });
  }

  async #move(from: string, to: string): Promise<void> {
    await rename(`${this.#binaryPath()}${from}`, `${this.#binaryPath()}${to}`);
    await sync(dirname(this.#binaryPath()));
  }
}

/**
 * Stands in for the binary while a new one is on trial. It comes from the old version, and needs neither the cluster nor a
 * running daemon. So the rollback also works when the new binary never starts, hangs or finds no other node, and after a reboot.
 */
const trialScript = (binaryPath: string, { startsMax, worksSeconds, confirmedSeconds }: typeof usual) => `#!/bin/sh
# Kontiki is upgrading to ${binaryPath}.next. It rolls back if that version fails to start, or the cluster does not confirm it.
place=${binaryPath}
[ "\${1:-}" = up ] || exec "$place.old" "$@"
roll_back() { mv -f "$place.old" "$place" && { sync "\${place%/*}" || true; }; }
start="$$ $(cat /proc/uptime)"
if ! echo "$start" >>"$place.starts" || [ "$(wc -l <"$place.starts")" -gt ${startsMax} ]; then
  ! roll_back || exec "$place" "$@"
fi
rm -f "$place.works"
export KONTIKI_TRIAL="$$"
# Double fork: the daemon would not reap this process.
( (
  sleep ${worksSeconds}
  [ ! -e "$place.works" ] || sleep ${confirmedSeconds}
  # Neither confirmed nor restarted.
  if [ "$(tail -n 1 "$place.starts" 2>/dev/null)" = "$start" ] && roll_back; then
    ! grep -q "KONTIKI_TRIAL=$$" "/proc/$$/environ" || kill -9 "$$"
  fi
) </dev/null >/dev/null 2>&1 & )
exec "$place.next" "$@"
`;
