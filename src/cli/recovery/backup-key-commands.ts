/** `kontiki backup key`: for whom backups are encrypted. The key is made here; the cluster gets only its public half. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { stderr, stdin, stdout } from 'node:process';
import type { Command } from 'commander';
import { replaceFile } from '../../lib/output.ts';
import { newRecoveryKey } from '../../lib/places/encryption.ts';
import { type BackupKey, backupKeyPath } from '../../machinery/volumes/backups.ts';
import { type AccessOptions, type Api, withAccess, withApi } from '../client/api-access.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { CliError } from '../terminal/errors.ts';
import { print, wantsJson, withOutput } from '../terminal/output.ts';

interface MakeOptions extends AccessOptions {
  public?: string;
  yes?: boolean;
}

type Current = Partial<BackupKey> & { revision: number };

const fileHelp = `
The key is written to FILE, which only you can read then, or to standard output. Keep it outside of the cluster and apart from the backups: print
it, or put it into a password manager. Without it nobody can open the backups. It is in the format of the program age, which opens them too.`;

export function addBackupKeyCommands(backup: Command): void {
  const key = backup.command('key').description('manage the recovery key that encrypts backups');
  const command = (usage: string, description: string) => withAccess(key.command(usage).description(description));
  withOutput(command('show', 'show for which key backups are encrypted')).action(show);
  const making = (usage: string, description: string) =>
    command(usage, description)
      .option('--public <key>', 'use this public key (age1…), whose other half was made elsewhere by age-keygen')
      .option('--yes', 'do not ask whether the key is stored safely')
      .addHelpText('after', fileHelp);
  making('create [file]', 'make the key that opens backups; from then on all machines encrypt them').action(
    (file: string | undefined, options: MakeOptions) => make(file, options, false),
  );
  making('replace [file]', 'make another key for new backups; old ones still need the old key').action(
    (file: string | undefined, options: MakeOptions) => make(file, options, true),
  );
  command('off', 'store new backups without encryption, so that whoever gets one can read it')
    .option('--yes', 'do not ask')
    .action(turnOff);
}

const say = (text: string) => void stderr.write(`${text}\n`);
const current = (api: Api) => api.ask<Current>('GET', backupKeyPath);

async function put(api: Api, recipient: string, { revision }: Current): Promise<void> {
  await api.ask('POST', backupKeyPath, { recipient, revision });
}

async function show({ output, ...options }: AccessOptions & { output?: string }): Promise<void> {
  const isJson = wantsJson(output === undefined ? {} : { output });
  const { recipient = null, sinceMs = null } = await withApi(options, current);
  const since = sinceMs === null ? null : new Date(sinceMs).toISOString();
  if (isJson) return print({ recipient, since });
  stdout.write(
    recipient
      ? `backups are encrypted for ${recipient} since ${since}\n`
      : `backups are not encrypted${since ? `, as decided ${since}` : ''}; to change that: kontiki backup key create\n`,
  );
}

async function make(file: string | undefined, options: MakeOptions, replaces: boolean): Promise<void> {
  await withApi(options, async (api) => {
    const known = await current(api);
    if (known.recipient && !replaces)
      throw new CliError(
        'Usage',
        `there is a recovery key already, ${known.recipient}; for another one: kontiki backup key replace`,
      );
    if (!known.recipient && replaces) throw new CliError('Usage', 'there is no recovery key yet: kontiki backup key create');
    const recipient = options.public ?? (await handedOut(file, options.yes));
    if (recipient === undefined) return say('Nothing was changed: backups go on as before.');
    await put(api, recipient, known).catch((error: unknown) => {
      // The answer may have been lost, so the key must not be.
      say(`Keep the new key, ${recipient}, until kontiki backup key show says that another one is in use.`);
      throw error;
    });
    say(`Backups are encrypted for ${recipient} from now on. To make one now: kontiki snapshot save`);
    if (replaces) say(`Keep the old key as long as there are backups for ${known.recipient}.`);
  });
}

/** The cluster must not use a key that its owner has not got. Undefined when they say that they have not stored it. */
async function handedOut(file: string | undefined, yes: boolean | undefined): Promise<string | undefined> {
  const { secret, recipient } = await newRecoveryKey();
  const created = new Date().toISOString();
  const text = `# recovery key of kontiki's backups\n# created: ${created}\n# public key: ${recipient}\n${secret}\n`;
  if (file !== undefined && file !== '-') {
    if (existsSync(file)) throw new CliError('Usage', `${file} exists: it may hold an older key, so name another file`);
    await replaceFile(file, one(Buffer.from(text)), async (written) => {
      if ((await readFile(written, 'utf8')) !== text)
        throw new CliError('CommandFailed', `${file} is read back with other content`);
    });
    say(`The recovery key is in ${file}. Move it away from this machine, and apart from the backups.`);
    return recipient;
  }
  await new Promise<void>((written, failed) => stdout.write(text, (error) => (error ? failed(error) : written())));
  if (!stdout.isTTY) return recipient;
  say('\nPrint this key, or put it into a password manager. It is not shown again, and nobody can open the backups without it.');
  return (await confirmed(yes, 'Is it stored?', stdin.isTTY)) ? recipient : undefined;
}

async function* one(content: Uint8Array): AsyncGenerator<Uint8Array> {
  yield content;
}

async function turnOff({ yes, ...options }: MakeOptions): Promise<void> {
  await withApi(options, async (api) => {
    const known = await current(api);
    say('New backups will not be encrypted: whoever gets one can read volumes and all objects but the Secrets.');
    if (!(await confirmed(yes, 'Turn encryption off?', stdin.isTTY && stdout.isTTY))) return say('Nothing was changed.');
    await put(api, '', known);
    say('New backups are not encrypted.');
  });
}
