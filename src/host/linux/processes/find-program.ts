import { accessSync, constants, realpathSync, statSync } from 'node:fs';
import { delimiter, isAbsolute, join } from 'node:path';

/** Returns the real path of the first `name` on PATH. */
export function findProgram(name: string): string | undefined {
  const paths = (process.env.PATH ?? '').split(delimiter).filter(isAbsolute);
  const found = paths.map((directory) => join(directory, name)).find(isExecutable);
  return found && realpathSync(found);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    // A shell also continues with the next directory, whatever the error.
    return false;
  }
}
