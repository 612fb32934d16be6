/** Messages about alerts. */

/** Something that is wrong now. */
export interface Trouble {
  /** The same as long as it is the same trouble. */
  id: string;
  /** The trouble in one word, for rules of receivers: MachineLost. */
  name: string;
  /** What it is about: machine node-2. */
  about: string;
  /** What is wrong and why, in a line. */
  cause: string;
  /** What mends it, in a line. */
  cure: string;
  /** It is told when it has lasted this long. */
  afterMs: number;
}

/** A trouble that has lasted. All times are wall times in milliseconds. */
export interface Alert extends Omit<Trouble, 'afterMs'> {
  sinceMs: number;
  /** Set when it is over. */
  endedMs?: number;
  /** The receivers that know of it, and those that know that it is over. */
  told: string[];
  toldEnd: string[];
}

/** A trouble that has not lasted long enough for an alert, or an alert whose trouble has not been gone for long enough. */
export interface Waiting {
  id: string;
  sinceMs: number;
}

/** The record in the replicated state. */
export interface AlertRecord {
  alerts: Alert[];
  /** What waits to become an alert, so that a new leader need not begin anew. Earlier releases do not write it. */
  waiting?: Waiting[];
  /** The leader's receivers, without their secrets; why one of them got nothing. */
  receivers: { name: string; problem?: string }[];
  /** The leader. */
  by: string;
}
