/** What is told of an object besides its recorded decisions. */
export interface Explanation {
  /** The state in a few words, such as `Pending`. */
  state: string;
  /** The most important first. */
  why: string[];
  /** What would help. Each begins with a verb, such as `uncordon a machine`: `fixText` of src/machinery/hints.ts tells them. */
  cures: string[];
}

/** What is bad about connections or a disk, and has been for a while. */
export interface MachineTrouble {
  machines: readonly string[] | 'all';
  cause: string;
  cure: string;
}

/** What a machine's failure would do. */
export interface MachineFailure {
  machine: string;
  /** Completes "If it failed now, …"; the worst first. */
  effects: string[];
  /** How much would stay down until the machine is back or somebody acts: `all`, `some` of it, or `none`. */
  harm: 'all' | 'some' | 'none';
}
