/** Redacts settings for output that may be shared: removes tokens, and reduces notification URLs to their host. Pure. */

const secretNames = new Set(['token', 'clientSecret', 'secretAccessKey']);

/** `path` is the value's key path, such as `openId.clientSecret`. */
export function withoutSecrets(value: unknown, path: string): unknown {
  const name = path.slice(path.lastIndexOf('.') + 1);
  if (Array.isArray(value)) return value.map((item) => withoutSecrets(item, ''));
  if (typeof value === 'object' && value !== null) {
    return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, withoutSecrets(member, key)]));
  }
  if (typeof value !== 'string') return value;
  if (secretNames.has(name)) return '…';
  return name === 'url' && URL.canParse(value) ? `${new URL(value).origin}/…` : value;
}
