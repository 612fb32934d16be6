/** Runs the new binary's check before `upgrade start`: only that binary knows what it changes. */
import { execFile } from 'node:child_process';
import { createReadStream } from 'node:fs';
import { resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { headBytes, headOf, refuseTooOld } from '../../cluster/upgrade/cli.ts';
import { tryParse } from '../../lib/collections/json.ts';
import { version } from '../../lib/version.ts';
import type { AccessOptions } from '../client/api-access.ts';
import { isRefused } from '../release-changes/impact.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { checkUpgrade, confirmUpgrade, type UpgradeCheck, withShortages } from './upgrade-check.ts';
import { stopsUpgrade } from './upgrade-space.ts';
import { checkText } from './upgrade-text.ts';

/** The binary unpacks itself first. Beyond these limits, the check is left to the first node. */
const limits = { timeout: 10 * 60_000, maxBuffer: 64 << 20 };

/** Throws CliError unless the upgrade may start. */
export async function preflight(
  files: readonly string[],
  options: AccessOptions & { yes?: boolean; force?: boolean },
): Promise<void> {
  const binaries = await Promise.all(files.map(async (file) => ({ file, ...(await readHead(file)) })));
  const ownArchitecture = process.arch === 'arm64' ? 'arm64' : 'amd64';
  const binary = binaries.find(({ architecture }) => architecture === ownArchitecture) ?? binaries[0];
  // The cluster refuses other files.
  if (!binary?.version) return;
  refuseTooOld(binary.version);

  const checkHere = async () => withShortages(await checkUpgrade(options), options, binary.file);
  const running = binary.version === version ? checkHere() : runCheck(binary.file, options);
  const check = await withProgress<UpgradeCheck | string>('checking the cluster', running);
  if (typeof check === 'string') {
    const instead = options.yes ? 'going on because of --yes' : 'the first node checks it instead';
    stderr.write(`warning: the new binary cannot check the cluster from here (${check}); ${instead}\n`);
  } else stdout.write(checkText(check));

  if (typeof check !== 'string' && isRefused(check.changes)) throw commandFailed('nothing was changed');

  const lacksSpace = typeof check !== 'string' && check.shortages?.some(stopsUpgrade);
  if (lacksSpace && !options.force)
    throw commandFailed('nothing was changed: free that space, or pass --force if those nodes have lower eviction thresholds');

  // With --yes it is confirmed in any case, since objects may change until the first node checks them.
  const isAffected = typeof check !== 'string' && check.changes.length > 0;
  if (!isAffected && !options.yes) return;

  if (!(await confirmed(options.yes, `Upgrade to ${binary.version}?`))) throw commandFailed('nothing was changed');
  await confirmUpgrade(options, binary.version);
}

async function readHead(file: string) {
  const head = await text(createReadStream(file, { end: headBytes })).catch((error: unknown) => {
    throw usageError(`cannot read the release binary ${file}; usage: kontiki upgrade start FILE...`, error);
  });
  return headOf(head);
}

/** Resolves with the reason if the binary gives no result, as on another architecture. */
async function runCheck(file: string, access: AccessOptions): Promise<UpgradeCheck | string> {
  if (process.platform !== 'linux') return 'it needs Linux';

  const names = ['config', 'kubeconfig', 'context', 'cluster', 'user', 'server', 'token'] as const;
  const flags = names.flatMap((name) => (access[name] === undefined ? [] : `--${name}=${access[name]}`));
  return new Promise((done) => {
    // It also exits with 1 when it has a result that needs a confirmation.
    execFile('sh', [resolve(file), 'upgrade', 'check', '-o', 'json', ...flags], limits, (_error, stdout, stderr) => {
      const check = tryParse(stdout) as UpgradeCheck | undefined;
      done(check?.changes ? check : stderr.trim().split('\n')[0] || 'it printed no result');
    });
  });
}
