/** What the writer of a volume and its copies tell each other, in order, over one connection for each copy. Unknown types and fields are ignored. */
import type { CopyState, History } from './history.ts';

export type ToCopy =
  /**
   * The first message. A writer of a former term is refused, and so is one that lacks writes of the replica. `state`: the writer's own, which
   * release 0.2.0 does not send. `isBehind`: writes are acknowledged without the replica.
   */
  | { type: 'hello'; term: number; line: number; mark: number; size: number; state?: CopyState; isBehind?: boolean }
  | { type: 'write'; at: number; data: Uint8Array }
  /** This part holds zeros from now on, and takes no room. */
  | { type: 'zero'; at: number; length: number }
  /** This part has its room on the disk from now on. */
  | { type: 'allocate'; id: number; at: number; length: number }
  | { type: 'resize'; id: number; size: number }
  /** Answered when everything before is on the disk, and then `history`. */
  | { type: 'flush'; id: number; history?: History }
  /** The answer is empty for a part that cannot be read. */
  | { type: 'digest'; id: number; at: number; length: number }
  | { type: 'drop-cache' }
  /** Changes are noted with this mark from now on. */
  | { type: 'mark'; mark: number }
  /** Both copies were the same at the beginning of this mark. */
  | { type: 'common'; mark: number };

export type FromCopy =
  | { type: 'welcome'; state: CopyState; mark: number; marks: Uint32Array }
  | { type: 'done'; id: number }
  /** `id` 0: this copy cannot go on. `code`: as the kernel names the error. */
  | { type: 'failed'; id: number; code: string }
  | { type: 'digest'; id: number; digest: Uint8Array }
  /** Comes twice a second while the copy's disk is at work. */
  | { type: 'here' };

/** A connection that two processes trust. Messages arrive in order and whole, or it ends. */
export interface Channel<Sent, Received> {
  send(message: Sent): void;
  /** Resolves when there is room for more to send, or the connection has ended. */
  drained(): Promise<void>;
  /** Ends with the connection. */
  readonly received: AsyncIterable<Received>;
  close(): void;
}
