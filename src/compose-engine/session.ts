/** What a command gives the engine. The engine itself prints nothing, and reads no clock, file or signal. */
import { KontikiError } from '../lib/errors.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { Client } from '../machinery/client/client.ts';
import type { Pod } from '../machinery/kinds/types.ts';

export type Api = { client: Client; namespace: string };

export interface Session extends Api {
  clock: Clock;
  reporter: Reporter;
}

export interface Reporter {
  info(line: string): void;
  warn(line: string): void;
  table(rows: string[][]): void;
  /** Shows an activity for as long as `work` takes. */
  during<T>(activity: string | (() => string), work: Promise<T>): Promise<T>;
  /** Says why a workload, such as `deployment/web`, is not ready, with the log of its service's pods. */
  explain(workload: string, service: string, pods: readonly Pod[]): Promise<void>;
}

/** An error for the user. `NotReady`: the objects were written, and a service does not work. */
export class EngineError extends KontikiError<'Usage' | 'NotReady' | 'CommandFailed'> {}

export const failed = (message: string, cause?: unknown) => new EngineError('CommandFailed', message, {}, cause);
export const isNotReady = (error: unknown): error is EngineError => error instanceof EngineError && error.code === 'NotReady';
