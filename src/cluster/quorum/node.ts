/** Every node, of any role, watches whether it is in contact with a quorum. Only reports use the result, never a safety decision. */
import { isDeepStrictEqual } from 'node:util';
import type { QuorumLoss } from '../../machinery/diagnosis/quorum-loss.ts';
import type { QuorumContact } from '../../peer/quorum-contact.ts';
import type { DaemonContext } from '../context.ts';
import { Reconciler } from '../part.ts';
import { localMembers, type QuorumRecord, readQuorumRecord } from './record.ts';
import { writeStateFile } from './state-file.ts';

const pollMs = 2_000;
/** A shorter time without a leader is an ordinary election. */
const electionMs = 1_500;
/** How often a healthy node saves the time. After a crash it overstates the age of its state by at most this. */
const saveMs = 10 * 60_000;

type Context = Pick<DaemonContext, 'paths' | 'identity' | 'host' | 'logger'>;

export class QuorumMonitor extends Reconciler {
  readonly #context: Context;
  readonly #contact: () => Promise<QuorumContact>;
  #record: QuorumRecord;
  #saved: { record: QuorumRecord; atMs: number } | undefined;
  #leaderlessSinceMs: number | undefined;

  constructor(context: Context, contact: () => Promise<QuorumContact>) {
    const { host, paths, logger } = context;
    super({
      name: 'the quorum check',
      clock: host.alignedClock,
      logger,
      intervalMs: pollMs,
      reconcile: async () => void (await this.check()),
      failure: (error) => logger.debug({ error }, 'failed to check the quorum'),
    });
    this.#context = context;
    this.#contact = contact;
    this.#record = readQuorumRecord(host.files, paths);
  }

  /** The result of the last check. */
  get loss(): QuorumLoss | undefined {
    return this.#record.loss;
  }

  /** Undefined while there is a quorum. */
  async check(): Promise<QuorumLoss | undefined> {
    const { host, logger } = this.#context;
    const contact = await this.#contact();
    const nowMs = host.clock.monotonicMs();

    if (contact.hasLeader) {
      if (this.loss) logger.info({ code: 'QuorumBack' }, 'this node is in contact with a quorum again');
      this.#leaderlessSinceMs = undefined;
      this.#record = { lastContactMs: host.clock.wallMs(), voters: contact.voters };
    } else {
      this.#leaderlessSinceMs ??= nowMs;
      if (this.loss || nowMs - this.#leaderlessSinceMs >= electionMs) this.#recordLoss(contact);
    }

    if (this.#isUnsaved(nowMs)) this.#save();
    return this.loss;
  }

  override async stop(): Promise<void> {
    await super.stop();
    this.#save();
  }

  #recordLoss({ voters = this.#record.voters, reachable }: QuorumContact): void {
    const { host, paths, identity, logger } = this.#context;
    const { nodeName } = identity;
    const { lastContactMs } = this.#record;
    const unreachable = localMembers(host.files, paths, nodeName, { voters, reachable })
      .filter(({ role, verdict }) => role === 'voter' && verdict === 'dead')
      .map(({ name }) => name);
    if (!this.loss) logger.warn({ code: 'QuorumLost', unreachable }, 'this node has no contact with a quorum');

    const sinceMs = this.loss?.sinceMs ?? host.clock.wallMs();
    const loss = { nodeName, sinceMs, lastContactMs: lastContactMs ?? null, unreachable };
    this.#record = { lastContactMs, voters, reachable, loss };
  }

  #isUnsaved(nowMs: number): boolean {
    if (!this.#saved || nowMs - this.#saved.atMs >= saveMs) return true;
    const withoutTime = ({ lastContactMs: _, ...rest }: QuorumRecord) => rest;
    return !isDeepStrictEqual(withoutTime(this.#saved.record), withoutTime(this.#record));
  }

  #save(): void {
    const { host, paths, logger } = this.#context;
    if (!writeStateFile(host.files, paths.quorumFile, this.#record, logger)) return;
    this.#saved = { record: this.#record, atMs: host.clock.monotonicMs() };
  }
}
