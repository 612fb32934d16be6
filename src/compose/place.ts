/** A position in a Compose file. */
export interface Place {
  /** The path shown in messages. */
  file: string;
  line: number;
  /** Base directory for relative paths. */
  folder: string;
}
