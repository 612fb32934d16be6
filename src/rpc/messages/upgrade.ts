/** Messages about upgrades. */

/** A piece of a file, as somebody sends it. */
export interface Part {
  sha256: string;
  from: number;
  /** Base64. */
  data: string;
}

/** What an order begins. All lists have names of machines. */
export interface OrderedUpgrade {
  version: string;
  /** Get it now, one after the other. */
  machines: string[];
  /** Their programs have another owner, so nothing happens there. */
  apt: string[];
  others: string[];
}
