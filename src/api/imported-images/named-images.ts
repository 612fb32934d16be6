/** Tells a node whether a workload names an image, which it then keeps, or removes last. */
import { asBuffer } from '../../lib/text/bytes.ts';
import type { StoreReader } from '../../store/types.ts';
import { workloads } from './listing.ts';

/** Any field counts: an operator may have the name in a variable. `names` are normalized. `only`: one of `workloads`. */
export function isImageNamed(store: Pick<StoreReader, 'list'>, names: readonly string[], only?: string): boolean {
  const spellings = names.map(spellingsOf);
  // A byte search is far faster than parsing every pod.
  const namesImage = (json: Buffer) => spellings.some(({ part, whole }) => json.includes(part) && whole.test(json.toString()));
  return workloads
    .filter((resource) => only === undefined || resource === only)
    .some((resource) => store.list(`/registry/${resource}/`).records.some(({ value }) => namesImage(asBuffer(value))));
}

/** `whole` matches each way to write the name, as a JSON string or after an `=`. All contain `part`. */
function spellingsOf(name: string): { part: string; whole: RegExp } {
  const digest = /sha256:([a-f0-9]{64})$/.exec(name)?.[1];
  if (digest) return { part: digest, whole: new RegExp(digest) };

  const [, hub, library, repository = name, tag = 'latest'] = /^(docker\.io\/(library\/)?)?(.+):([^:/]+)$/.exec(name) ?? [];
  const prefix = `${hub ? '((index\\.)?docker\\.io/)?' : ''}${library ? '(library/)?' : ''}`;
  const suffix = `(:${literal(tag)})${tag === 'latest' ? '?' : ''}`;
  return { part: repository, whole: new RegExp(`["=]${prefix}${literal(repository)}${suffix}["@]`) };
}

const literal = (text: string): string => text.replace(/\W/g, '\\$&');
