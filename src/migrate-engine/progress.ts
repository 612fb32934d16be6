/** Receives the progress of one volume's copy. */
export interface Progress {
  /** `total` is 0 if unknown. An earlier attempt has done `skipped` bytes of it. */
  begin(activity: string, total?: number, skipped?: number): void;
  add(bytes: number): void;
  warn(text: string): void;
}
