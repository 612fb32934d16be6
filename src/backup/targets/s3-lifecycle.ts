/** Compares a bucket's versioning and lifecycle rules with what pruning needs, and with what protects against a stolen node. */
import { guidePath } from '../../lib/manual.ts';
import { type TargetAdvice, TargetError } from '../target.ts';
import { ignoreRefusal, type S3Client } from './s3-client.ts';
import { recordsOf, rootOf, textsOf } from './s3-xml.ts';

/** The texts of a rule, by paths such as `Filter/Prefix`. */
type Rule = Partial<Record<string, string>>;

/** Time to notice a theft: what a stolen node deletes can be restored for this long. */
const advisedDays = 30;
/** A rule that keeps old versions for less gets a hint. */
const safeDaysMin = 7;

/** `sampleKey` names a recent object. It is requested only if the account may not read whether the bucket is versioned. */
export async function examineLifecycle(
  client: S3Client,
  prefix: string,
  sampleKey: () => Promise<string | undefined>,
): Promise<TargetAdvice[]> {
  return lifecycleAdvice(await isVersioned(client, sampleKey), await readRules(client), prefix);
}

async function isVersioned(client: S3Client, sampleKey: () => Promise<string | undefined>): Promise<boolean> {
  // Many accounts may not read this, and some servers cannot respond.
  const versioning = await client.once({ method: 'GET', key: '', query: { versioning: '' } }).catch(() => '');
  if (rootOf(versioning) === 'VersioningConfiguration') return textsOf(versioning, 'Status')[0] === 'Enabled';

  const key = await sampleKey();
  const response = key === undefined ? undefined : await client.send({ method: 'HEAD', key }).catch(ignoreRefusal);
  return (response?.resume().headers['x-amz-version-id'] ?? 'null') !== 'null';
}

/** Undefined if the account may not read them, or the server does not show them. */
async function readRules(client: S3Client): Promise<Rule[] | undefined> {
  try {
    const xml = await client.once({ method: 'GET', key: '', query: { lifecycle: '' } });
    return rootOf(xml)?.endsWith('LifecycleConfiguration') ? recordsOf(xml, 'Rule') : undefined;
  } catch (error) {
    return error instanceof TargetError && error.fields.s3Code === 'NoSuchLifecycleConfiguration' ? [] : undefined;
  }
}

const prefixOf = (rule: Rule): string => rule['Filter/Prefix'] ?? rule['Filter/And/Prefix'] ?? rule.Prefix ?? '';
const has = (rule: Rule, path: RegExp): boolean => Object.entries(rule).some(([each, text]) => path.test(each) && text?.trim());
const keptDays = (rule: Rule): number => Number(rule['NoncurrentVersionExpiration/NoncurrentDays']);

/** Pure. */
function lifecycleAdvice(isVersioned: boolean, rules: Rule[] | undefined, prefix: string): TargetAdvice[] {
  // Backups have no tags.
  const enabled = (rules ?? []).filter((rule) => rule.Status === 'Enabled' && !has(rule, /Tag\/Key$/));
  const applying = enabled.filter((rule) => prefix.startsWith(prefixOf(rule)) || prefixOf(rule).startsWith(prefix));
  const advice: TargetAdvice[] = [];
  if (applying.some((rule) => has(rule, /^Expiration\/(Days|Date)$/))) {
    advice.push({
      code: 'ExpiresBackups',
      message: 'a lifecycle rule of the bucket deletes files by their age, although later backups reuse them',
      fix: 'remove its Expiration; set backup.keep instead',
    });
  }
  if (!isVersioned) return advice;

  const days = Math.min(...applying.map(keptDays).filter((each) => each > 0));
  if (days < safeDaysMin) {
    advice.push({
      code: 'ShortProtection',
      message: `the bucket removes old versions after ${days} d: what a stolen node deletes is then lost, unless it is locked`,
      fix: `set NoncurrentDays of its lifecycle rule to ${advisedDays}`,
    });
  }

  // A pruned file has one old version, which a rule that keeps the newest ones never removes.
  const isLimited = (rule: Rule) =>
    has(rule, /ObjectSize/) || Number(rule['NoncurrentVersionExpiration/NewerNoncurrentVersions']) > 0;
  if (applying.some((rule) => prefix.startsWith(prefixOf(rule)) && keptDays(rule) > 0 && !isLimited(rule))) return advice;

  const scope = prefix === '' ? 'the whole bucket' : `the prefix ${prefix}`;
  const rule = `a lifecycle rule for ${scope} that removes noncurrent versions after ${advisedDays} days (NoncurrentVersionExpiration)`;
  const fix = `with an account that the nodes do not have, add ${rule}. Keep versioning on; see ${guidePath('backups.md')}`;
  const message = 'the bucket keeps old versions, so pruning frees no space';
  const unknown = `${message} without a lifecycle rule, and the rules cannot be read (that needs s3:GetLifecycleConfiguration)`;
  return [...advice, rules ? { code: 'KeepsVersions', message, fix } : { code: 'RulesUnknown', message: unknown, fix }];
}
