/** Upgrades this node when it is its turn: downloads the binary, installs it on trial, and restarts the daemon. */

import { retry } from '../../lib/async/retry.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { NodeError } from '../../lib/node-error.ts';
import { cutText } from '../../lib/text/cut-text.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import { isOlderThanThis } from '../../lib/version.ts';
import type { ProgramFacts } from '../../records/cluster-records.ts';
import type { ProgramFile, UpgradeSpec } from '../../rpc/messages/upgrade.ts';
import type { ByteStream } from '../../rpc/table.ts';
import { Reconciler, type Source } from '../part.ts';
import type { SpaceProblem } from './linux/node-space.ts';
import type { Program } from './linux/own-program.ts';
import { refuseTooOld } from './oldest-version.ts';

const resyncMs = 30_000;
const retryMs = 2_000;
const downloadsMax = 20;
/** A slow link needs several attempts. Each resumes where the last one ended. */
const downloadTimeoutMs = 5 * 60_000;
const detailMax = 300;
const rollbackProblemMax = 4_000;

/** How a node learns of an upgrade. channels.ts has one for each role. */
export interface UpgradeChannel {
  /** Runs before each reconciliation, also on a node that `kontiki upgrade` skips. */
  register?(facts: () => ProgramFacts, signal: AbortSignal): Promise<void>;
  /** The latest upgrade spec. Rejects without a quorum: a stale one would mislead this node. */
  order(facts: ProgramFacts, signal: AbortSignal): Promise<UpgradeSpec | undefined>;
  report(facts: ProgramFacts, signal: AbortSignal): Promise<unknown>;
  /** The binary from byte `from` on. */
  download(holder: string, file: { sha256: string; from: number }, signal: AbortSignal): Promise<ByteStream>;
  watch?: readonly Source[];
  intervalMs?: number;
}

export interface NodeUpgradeOptions {
  id: string;
  program: Program;
  channel: UpgradeChannel;
  /** Resolves with the reason if no new pod starts. A witness has no pods. */
  tryPod?(): Promise<string | undefined>;
  /** The spec of ClusterSettings. Only control-plane nodes have it. */
  settings?(): object | undefined;
  /** A witness has no pods, and so no DiskPressure. */
  spaceProblem?: SpaceProblem | undefined;
  /** Stops the daemon. The service manager then starts the installed binary. */
  restart: () => void;
  clock: Clock;
  logger: Logger;
}

/** Start it only once the daemon works: its first run reports that to the trial script. */
export class NodeUpgrade extends Reconciler {
  readonly #options: NodeUpgradeOptions;
  #ends = false;
  #trialPod: 'running' | { problem: string | undefined } | undefined;
  #rollback: ProgramFacts['rollback'];
  #hasNews = false;

  constructor(options: NodeUpgradeOptions) {
    const { channel, clock, logger } = options;
    super({
      name: "the node's upgrade",
      clock,
      logger,
      intervalMs: channel.intervalMs ?? resyncMs,
      watch: channel.watch ?? [],
      reconcile: (signal) => this.reconcile(signal),
      failure: (error) => logger.debug({ error }, 'failed to get the upgrade status from the cluster'),
    });
    this.#options = options;
  }

  async reconcile(signal: AbortSignal): Promise<void> {
    const { id, program, channel, settings, logger } = this.#options;
    await channel.register?.(() => program.facts, signal);
    if (program.file === undefined || this.#ends) return;
    await program.works();
    const order = await channel.order(this.#facts(), signal);

    if (program.awaitsPod) await this.#advancePodTrial(order, signal);
    if (this.#ends) return;
    if (order) await this.#checkRollback(order, signal);
    if (this.#hasNews) await channel.report(this.#facts(), signal);
    this.#hasNews = false;

    const { build } = program;
    const { architecture, failed } = program.facts;
    const file = order?.files[architecture];
    if (!order || !file) return;
    const isNew = build === file.build;
    const isAccepted = order.turn !== id && order.to === 'new' && order.changed.includes(id);
    // A new upgrade starts only after the last one has ended.
    if (program.isOnTrial && (order.id !== program.triedFor || isAccepted)) {
      await program.confirm();
      logger.info({ build }, 'the cluster confirmed this version');
    }
    if (order.turn !== id) return;
    if (isNew === (order.to === 'new') || failed?.order === order.id) return;
    const refuse = async (error: unknown) => {
      signal.throwIfAborted();
      logger.error({ error }, 'upgrade failed on this node');
      const what = order.to === 'old' ? 'stuck' : 'refused';
      const detail = cutText(errorMessage(error), detailMax);
      await program.refuse({ order: order.id, build: file.build, failed: { what, detail } });
      await channel.report(program.facts, signal);
    };
    try {
      // A binary that does not run must not replace this one.
      if (order.to === 'old') await program.versionOf('.old', signal);
      else {
        refuseTooOld(order.version);
        await this.#download(order, file, signal);
        const version = await program.versionOf('.next', signal);
        if (version !== order.version)
          throw new NodeError('UpgradeRefused', `version mismatch: the binary reports ${cutText(version, 80)}`);
      }
      // An older version would skip the keys that it does not know.
      const checksSettings = !order.force && (order.to === 'old' || isOlderThanThis(order.version));
      await program.checkConfig(order.to === 'old' ? '.old' : '.next', checksSettings ? settings?.() : undefined, signal);
    } catch (error) {
      return refuse(error);
    }
    // The spec may have changed meanwhile. An error here is not the binary's fault: the next run resumes.
    const present = await channel.order(program.facts, signal);
    if (present?.id !== order.id || present.turn !== id || present.to !== order.to) return;
    try {
      if (order.to === 'old') await program.goBack();
      else await program.try({ order: order.id, build: file.build });
    } catch (error) {
      return refuse(error);
    }
    this.#ends = true;
    logger.info({ from: build, to: order.to === 'new' ? file.build : 'the previous version' }, 'restarting with another version');
    this.#options.restart();
  }

  #facts(): ProgramFacts {
    return { ...this.#options.program.facts, ...(this.#rollback && { rollback: this.#rollback }) };
  }

  /** The pod runs in the background, so that a rollback need not wait for it. */
  async #advancePodTrial(order: UpgradeSpec | undefined, signal: AbortSignal): Promise<void> {
    const { id, program, tryPod, restart, logger } = this.#options;
    if (!order) return;

    if (tryPod && order.turn === id && order.to === 'new') {
      this.#trialPod ??= this.#startTrialPod(tryPod);
      if (this.#trialPod === 'running') return;

      const { problem } = this.#trialPod;
      if (problem !== undefined) {
        logger.error({ problem }, 'rolling back: a new pod does not start with this version');
        // A node that starts no pods cannot stay, so the check only warns.
        const previous = await this.#queryPrevious(signal);
        const warning = previous.problem ? `; the previous version reports: ${cutText(previous.problem, detailMax)}` : '';
        const detail = cutText(`a new pod did not start: ${problem}`, detailMax) + warning;
        await program.goBack();
        // The previous version reads this, and reports it.
        await program.refuse({ order: order.id, build: program.build ?? '', failed: { what: 'refused', detail } });
        this.#ends = true;
        return restart();
      }
    }

    await program.endPodTrial();
    this.#hasNews = true;
  }

  #startTrialPod(tryPod: () => Promise<string | undefined>): 'running' {
    void tryPod().then((problem) => {
      this.#trialPod = { problem };
      this.now();
    });
    return 'running';
  }

  async #checkRollback({ rollbackCheck: check, changed, files }: UpgradeSpec, signal: AbortSignal): Promise<void> {
    const { id, program } = this.#options;
    const isUpgraded = changed.includes(id) && program.build === files[program.facts.architecture]?.build;
    if (!isUpgraded || check === undefined || check === this.#rollback?.check) return;

    this.#rollback = { check, ...(await this.#queryPrevious(signal)) };
    this.#hasNews = true;
  }

  /** The previous binary's version, and what it refuses. */
  async #queryPrevious(signal: AbortSignal): Promise<{ version?: string; problem?: string }> {
    const { program, settings } = this.#options;
    let version: string | undefined;
    try {
      version = await program.versionOf('.old', signal);
      await program.checkConfig('.old', settings?.(), signal);
      return { version };
    } catch (error) {
      signal.throwIfAborted();
      return { version, problem: cutText(errorMessage(error), rollbackProblemMax) };
    }
  }

  async #download(order: UpgradeSpec, { sha256, bytes }: ProgramFile, signal: AbortSignal): Promise<void> {
    const { program, channel, spaceProblem, clock, logger } = this.#options;
    const { holder } = order;
    if ((await program.nextDigest()) === sha256) return;
    await program.discardNext();
    const problem = program.file && spaceProblem?.(program.file, bytes);
    if (problem) throw new NodeError('UpgradeRefused', problem);

    async function* rest(from: number): ByteStream {
      if (from >= bytes) return;
      let has = from;
      const chunks = await channel.download(holder, { sha256, from }, timeoutSignal(clock, downloadTimeoutMs, signal));
      for await (const chunk of chunks) {
        has += chunk.length;
        if (has > bytes) throw new NodeError('UpgradeRefused', `${holder} sent more than the expected ${bytes} bytes`);
        yield chunk;
      }
      if (has < bytes) throw new NodeError('NoVoter', 'incomplete download of the binary');
    }

    const onRetry = (error: unknown) =>
      logger.debug({ error: errorMessage(error) }, 'download of the new binary was interrupted; resuming');
    try {
      await retry({ clock, delayMs: retryMs, attemptsMax: downloadsMax, onRetry, signal }, () => program.appendNext(rest));
    } catch (error) {
      signal.throwIfAborted();
      // It may have filled the disk, and no later upgrade resumes it.
      await program.discardNext();
      throw error;
    }

    if ((await program.nextDigest()) !== sha256)
      throw new NodeError('UpgradeRefused', 'checksum mismatch for the downloaded binary');
  }
}
