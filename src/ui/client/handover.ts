/**
 * What a page gets in its address: from `kontiki ui`, from an OIDC provider, or from the page of a failed node. It is in the
 * fragment, which browsers do not send.
 */
import type { Draft } from './draft.ts';

export interface Handover {
  /** Opens a session, once. */
  code?: string | undefined;
  /** Why a sign-in has failed. */
  refusal?: string | undefined;
  /** The titles of the tasks that were running. */
  unfinished: string[];
  sealedDraft?: string | undefined;
}

export function fragmentOf({ code = '', unfinished, sealedDraft }: Handover): string {
  const fragment = new URLSearchParams([['code', code], ...unfinished.map((title) => ['unfinished', title])]);
  if (sealedDraft !== undefined) fragment.set('draft', sealedDraft);
  return `#${fragment}`;
}

/** Removes it from the address bar. */
export function takeHandover(): Handover {
  const fragment = new URLSearchParams(location.hash.slice(1));
  if (location.hash) history.replaceState(history.state, '', location.pathname + location.search);

  const [code, refusal, sealedDraft] = ['code', 'refused', 'draft'].map((name) => fragment.get(name) ?? undefined);
  return { code, refusal, sealedDraft, unfinished: fragment.getAll('unfinished') };
}

const ivBytes = 12;

/** Encrypts it, since it may hold secrets, and browsers record addresses in their history. */
export async function seal(draft: Draft, key: string): Promise<string> {
  const iv = crypto.getRandomValues(new Uint8Array(ivBytes));
  const packed = new Blob([JSON.stringify(draft)]).stream().pipeThrough(new CompressionStream('deflate'));
  const sealed = await crypto.subtle.encrypt({ name: 'AES-GCM', iv }, await keyOf(key), await new Response(packed).arrayBuffer());
  return btoa(Array.from([...iv, ...new Uint8Array(sealed)], (byte) => String.fromCharCode(byte)).join(''));
}

/** Rejects with any other key. */
export async function unseal(text: string, key: string): Promise<Draft> {
  const bytes = bytesOf(text);
  const iv = bytes.subarray(0, ivBytes);
  const packed = await crypto.subtle.decrypt({ name: 'AES-GCM', iv }, await keyOf(key), bytes.subarray(ivBytes));
  return new Response(new Blob([packed]).stream().pipeThrough(new DecompressionStream('deflate'))).json();
}

const bytesOf = (base64: string) => Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));

const keyOf = (base64: string) => crypto.subtle.importKey('raw', bytesOf(base64), 'AES-GCM', false, ['encrypt', 'decrypt']);
