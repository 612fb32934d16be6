/** Keeps `dev up` and `dev down` from touching files that do not belong to the local cluster. */

import { existsSync, realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { usageError } from '../../machinery/commands/errors.ts';
import { type LabState, labExists, readLab } from './state.ts';

/** A new cluster would overwrite these names, and `dev down` would delete them. Throws CliError 'Usage'. */
export function refuseExisting(dir: string, names: readonly string[]): void {
  const taken = names.map((name) => join(dir, name)).filter((path) => existsSync(path));
  if (taken.length === 0) return;
  throw usageError(`a new local cluster would overwrite ${taken.join(', ')}: move that elsewhere, or choose another --dir`);
}

/** The cluster to repair or remove. The description in a copied directory still names the original's files. Throws CliError 'NoLab' or 'Usage'. */
export function readOwnLab(dir: string): LabState {
  const state = readLab(dir);
  if (!labExists(state.dir) || realpathSync(state.dir) === realpathSync(dir)) return state;
  const fix = `delete the copy yourself, or use the original: --dir ${state.dir}`;
  throw usageError(`${resolve(dir)} is a copy of the local cluster in ${state.dir}; ${fix}`);
}
