/** The clients' calls and responses, in one process's order. The checks treat that order as real time. */

/** A key's value, unique for each write. Empty if the key does not exist. */
export type Value = string;

export interface Found {
  value: Value;
  /** resourceVersion of the object. */
  revision: number;
}

export interface Call {
  kind: 'get' | 'list' | 'create' | 'update' | 'delete';
  group: number;
  /** A sequential client. It gets a new number after a call with an unknown outcome. */
  client: number;
  peer: number;
  /** Empty for a list. */
  key: string;
  /** The precondition of an update or delete. */
  expected?: Found;
  /** The value that a create or update writes. */
  value?: Value;
  /** The unique position in the process's order. Infinity: no response came. */
  calledAt: number;
  answeredAt: number;
  /** Milliseconds since the start of the run, for display. */
  calledMs: number;
  answeredMs: number;
  /**
   * done: applied or read. refused: no effect, since the precondition failed. unknown: a write that may take effect at any time
   * after the call, or never; or a read without a result.
   */
  outcome: 'done' | 'refused' | 'unknown';
  /** The HTTP status or the error. */
  answer: string;
  /** The objects that a get, list, create or update returned, by key. */
  found?: Map<string, Found>;
  /** A list's resourceVersion. */
  revision?: number;
}

/** INITIAL_END: the bookmark that ends the initial events. */
export type NoticeType = 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'INITIAL_END';

export interface Notice {
  type: NoticeType;
  /** Empty for bookmarks. */
  key: string;
  value: Value;
  revision: number;
}

/** One watch request and its events. */
export interface WatchSession {
  group: number;
  watcher: string;
  peer: number;
  /** The requested resourceVersion; undefined if it started with initial events. */
  after: number | undefined;
  notices: Notice[];
  openedMs: number;
  endedMs: number;
  /** Why it ended. */
  end: string;
}

/** Keys of a group's namespace that belong to the run; others are the cluster's own. */
export const isOwnKey = (key: string) => /^(key-\d+|end)$/.test(key);

export class Recorder {
  readonly calls: Call[] = [];
  readonly sessions: WatchSession[] = [];
  readonly #beganMs = performance.now();
  #moment = 0;
  #clients = 0;

  /** The next position in the order. */
  tick(): number {
    return ++this.#moment;
  }

  newClient(): number {
    return ++this.#clients;
  }

  get nowMs(): number {
    return Math.round(performance.now() - this.#beganMs);
  }
}
