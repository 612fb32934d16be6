/** Where something is written in a Compose file. */
export interface Place {
  /** The file as people are told it. */
  file: string;
  line: number;
  /** The folder from which relative paths count. */
  folder: string;
}
