/** A position in a Compose file. */
export interface SourceLocation {
  /** The path shown in messages. */
  file: string;
  line: number;
  /** Base directory for relative paths. */
  dir: string;
}
