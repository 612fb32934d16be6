/** Reads the recovery key for commands that read backups: from a file, the environment or the terminal. */

import { readFileSync, statSync } from 'node:fs';
import type { Command } from 'commander';
import { beginsEncrypted, type Secrets, secretsIn } from '../../backup/encryption.ts';
import { loadSnapshotFiles } from '../../cluster/backup/cli.ts';
import { errorMessage } from '../../lib/errors.ts';
import { fileText } from '../../lib/text/text-encoding.ts';
import { CliError, usageError } from '../terminal/errors.ts';
import { askHidden } from '../terminal/hidden-input.ts';
import { stderr } from '../terminal/streams.ts';
import type { SnapshotSource } from './snapshot-source.ts';

export interface RecoveryKeyOptions {
  recoveryKey?: string;
}

export const recoveryKeyVariable = 'KONTIKI_RECOVERY_KEY';

export const withRecoveryKey = (command: Command): Command =>
  command.option(
    '--recovery-key <file>',
    `file with the recovery key of an encrypted backup; or set ${recoveryKeyVariable} to the key itself`,
  );

export const hasRecoveryKey = ({ recoveryKey }: RecoveryKeyOptions): boolean =>
  recoveryKey !== undefined || !!process.env[recoveryKeyVariable];

/** Prompts at most once, and only for encrypted data. CliError 'RecoveryKeyMissing' when no prompt is possible. */
export function recoveryKeys({ recoveryKey }: RecoveryKeyOptions): Secrets {
  let found: Promise<readonly string[]> | undefined;
  return () => {
    found ??= find(recoveryKey);
    return found;
  };
}

async function find(file: string | undefined): Promise<readonly string[]> {
  const given = process.env[recoveryKeyVariable];
  if (file !== undefined) return keysIn(textOf(file), file);
  if (given) return keysIn(given, recoveryKeyVariable);
  if (process.stdin.isTTY && process.stderr.isTTY)
    return keysIn(await askHidden('The backup is encrypted. Recovery key: '), 'your input');
  throw new CliError(
    'RecoveryKeyMissing',
    `the backup is encrypted: pass its recovery key file with --recovery-key, or set ${recoveryKeyVariable}`,
  );
}

function keysIn(text: string, where: string): readonly string[] {
  const keys = secretsIn(text);
  if (keys.length > 0) return keys;
  throw usageError(`no recovery key found in ${where}: a key starts with AGE-SECRET-KEY-1 and has 74 characters`);
}

function textOf(file: string): string {
  try {
    return fileText(file, readFileSync(file));
  } catch (error) {
    throw usageError(`cannot read the recovery key: ${errorMessage(error)}`, error);
  }
}

/** Gets the key before any slow work. A pipe can be read only once, so its key is requested later. */
export async function unlock({ name, read }: SnapshotSource, secrets: Secrets, options: RecoveryKeyOptions) {
  if (!read && !statSync(name, { throwIfNoEntry: false })?.isFile()) return;
  if (await beginsEncrypted(read ? read() : (await loadSnapshotFiles()).bytesOf(name))) await secrets();
  else if (hasRecoveryKey(options))
    stderr.write(`NOTE: ${name} is not encrypted: anyone with write access to its location could have created it\n`);
}
