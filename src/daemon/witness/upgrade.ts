/** Tells the cluster what runs on this witness, and follows its upgrades. */
import type { Duplex } from 'node:stream';
import { fetchMs, MachineUpgrade } from '../../cluster/upgrade/machine-part.ts';
import { OwnProgram } from '../../data-dir/own-program.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { RepeatingTask } from '../../lib/repeating-task.ts';
import type { UpgradeReport } from '../../machinery/upgrade-report.ts';
import type { ProgramFacts } from '../../records/cluster-records.ts';
import type { UpgradeOrder } from '../../records/upgrade-record.ts';
import type { JsonCall, RequestOf } from '../../rpc/table.ts';
import { witnessClient } from './calls.ts';

/** Nobody tells a witness that there is news. */
const lookMs = 10_000;
const askMs = 10_000;

export interface WitnessUpgradeOptions {
  id: string;
  /** Opens a stream to the control calls of that peer, or of any that holds the state. */
  open: (peer: string | undefined, signal: AbortSignal) => Promise<Duplex>;
  /** Ends the daemon, so that the program starts which is there then. */
  restart: () => void;
  clock: Clock;
  logger: Logger;
  program?: OwnProgram;
}

export class WitnessUpgrade {
  readonly #open: WitnessUpgradeOptions['open'];
  readonly #task: RepeatingTask;

  constructor({ id, open, restart, clock, logger, program = new OwnProgram() }: WitnessUpgradeOptions) {
    this.#open = open;
    const machine = new MachineUpgrade({
      id,
      program,
      order: (signal) => this.#tell(program.facts, signal),
      async read(holder, file, signal) {
        const bounded = AbortSignal.any([signal, AbortSignal.timeout(fetchMs)]);
        return witnessClient((stop) => open(holder, stop)).stream('POST /upgrade/file', file, bounded);
      },
      tell: async (facts, signal) => void (await this.#tell(facts, signal)),
      restart,
      clock,
      logger,
    });
    let isTold = false;
    this.#task = new RepeatingTask({
      clock,
      intervalMs: lookMs,
      run: async (signal) => {
        // Where others replace the program, it does not ask for orders.
        if (!isTold) await this.#tell(program.facts, signal);
        isTold = true;
        await machine.look(signal);
      },
      onError: (error) => logger.debug({ error }, 'failed to get the upgrade status from the cluster'),
    });
  }

  /** The witness works. */
  start(): void {
    this.#task.start();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** The latest upgrade, as other machines show it. */
  async report(signal: AbortSignal): Promise<UpgradeReport | undefined> {
    return (await this.#call('GET /upgrade', undefined, signal)).upgrade ?? undefined;
  }

  async #tell(program: ProgramFacts, signal: AbortSignal): Promise<UpgradeOrder | undefined> {
    return (await this.#call('POST /cluster/program', { program }, signal)).order;
  }

  async #call<Name extends JsonCall>(call: Name, argument: RequestOf<Name>, signal: AbortSignal) {
    const bounded = AbortSignal.any([signal, AbortSignal.timeout(askMs)]);
    return witnessClient((stop) => this.#open(undefined, stop)).call(call, argument, bounded);
  }
}
