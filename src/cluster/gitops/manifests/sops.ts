/** Decrypts the YAML, JSON, dotenv and binary files of SOPS with age keys. The sops program is too large to bundle. */
import { createDecipheriv, createHash } from 'node:crypto';
import { stringify } from 'yaml';
import { isObject, type JsonObject } from '../../../lib/json.ts';
import { decodeText } from '../../../lib/text-encoding.ts';
import type { YamlLocation } from '../../../machinery/bodies/yaml-text.ts';
import { ManifestError } from '../../../machinery/errors.ts';
import { isManifestFile, type Manifest, valuesIn } from '../../../machinery/manifests/reading.ts';

/** The Secret with the age keys. */
export const sopsSecret = { namespace: 'kube-system', name: 'sops-age' };

const marker = 'ENC[AES256_GCM,';
const encryptedValue = /^ENC\[AES256_GCM,data:(.*),iv:(.+),tag:(.+),type:(.+)\]$/;
/** SOPS starts the MAC with these bytes if it covers only the encrypted values. */
const partialMacPrefix = Buffer.from('8a3fd2ad54ce66527b1034f3d147be0b0b975b3bf44f72c6fdadec8176f27d69', 'hex');
/** The SOPS operator decrypts its objects itself. */
const operatorKind = 'SopsSecret';

type Metadata = { mac?: unknown; lastmodified?: unknown; mac_only_encrypted?: unknown };
type Decrypt = (value: unknown, path: readonly string[]) => unknown;

export class Sops {
  /** All values that were decrypted. No message may show them. */
  readonly secrets = new Set<string>();
  readonly #keys: () => Promise<readonly string[]>;

  constructor(keys: () => Promise<readonly string[]>) {
    this.#keys = keys;
  }

  /** Returns `content` itself if it is not encrypted. Throws ManifestError. */
  async decrypted(content: Uint8Array, file: string): Promise<Uint8Array> {
    const { text } = decodeText(content);
    if (/^sops_mac=ENC\[/m.test(text)) return Buffer.from(await this.#dotenv(text, file));
    if (!text.includes(marker) || !/\bsops"?:/.test(text)) return content;
    const documents = valuesIn(text, file);
    const sopsOf = ({ value }: { value: unknown }) =>
      isObject(value) && isObject(value.sops) && value.kind !== operatorKind ? value.sops : undefined;
    if (!documents.some(sopsOf)) return content;
    // One MAC covers all documents that were encrypted together.
    for (const group of Map.groupBy(documents.filter(sopsOf), (one) => sopsOf(one)?.mac).values()) {
      const metadata = sopsOf(group[0]!)!;
      await this.#verified(metadata, JSON.stringify(metadata).replaceAll('\\n', '\n'), file, (decrypt) => {
        for (const one of group) {
          const { sops: _, ...rest } = one.value as JsonObject;
          one.value = walk(rest, one.location, [], decrypt);
        }
      });
    }
    const values = documents.map(({ value }) => value);
    const [only] = values as JsonObject[];
    if (!isManifestFile(file) && typeof only?.data === 'string' && Object.keys(only).length === 1)
      return Buffer.from(only.data, 'latin1');
    const utf8 = values.map((value) => walk(value, undefined, [], fromLatin1));
    if (file.endsWith('.json')) return Buffer.from(`${JSON.stringify(utf8[0], undefined, '\t')}\n`);
    const style = { version: '1.1', defaultStringType: 'QUOTE_DOUBLE', defaultKeyType: 'PLAIN', lineWidth: 0 } as const;
    return Buffer.from(utf8.map((value) => stringify(value, style)).join('---\n'));
  }

  async #dotenv(text: string, file: string): Promise<string> {
    const pairs = [...text.matchAll(/^([^#=\n][^=\n]*)=(.*)$/gm)].map(([, key = '', value = '']) => ({ key, value }));
    const metadata = Object.fromEntries(
      pairs.flatMap(({ key, value }) => (key.startsWith('sops_') ? [[key.slice(5), value]] : [])),
    );
    const lines: string[] = [];
    await this.#verified(metadata, Object.values(metadata).join().replaceAll('\\n', '\n'), file, (decrypt) => {
      for (const { key, value } of pairs.filter((one) => !one.key.startsWith('sops_')))
        lines.push(`${key}=${String(fromLatin1(decrypt(value.replaceAll('\\n', '\n'), [key]))).replaceAll('\n', '\\n')}\n`);
    });
    return lines.join('');
  }

  /** `visit` must decrypt all values in the order of the file. Strings come back with one character per byte, since files may be binary. */
  async #verified(metadata: Metadata, stanzas: string, file: string, visit: (decrypt: Decrypt) => void): Promise<void> {
    const key = await this.#dataKey(stanzas, file);
    const changed = (what: string) => new ManifestError({ file }, `${what}: the file was changed without sops`);
    const open = (text: unknown, context: string) => {
      const [, data = '', iv = '', tag = '', type] = encryptedValue.exec(String(text)) ?? [];
      try {
        const cipher = createDecipheriv('aes-256-gcm', key, Buffer.from(iv, 'base64'), { authTagLength: 16 });
        cipher.setAAD(Buffer.from(context)).setAuthTag(Buffer.from(tag, 'base64'));
        return { type, bytes: Buffer.concat([cipher.update(data, 'base64'), cipher.final()]) };
      } catch {
        // OpenSSL gives no details.
        throw changed(`cannot decrypt ${text === metadata.mac ? 'the MAC' : context.slice(0, -1).replaceAll(':', '.')}`);
      }
    };
    const isPartial = String(metadata.mac_only_encrypted) === 'true';
    const mac = createHash('sha512').update(isPartial ? partialMacPrefix : '');
    visit((value, path) => {
      if (typeof value !== 'string' || !value.startsWith(marker)) {
        if (!isPartial && value !== null) mac.update(value === true ? 'True' : value === false ? 'False' : String(value));
        return typeof value === 'string' ? Buffer.from(value).toString('latin1') : value;
      }
      if (value.endsWith('type:comment]')) return undefined;
      const { type, bytes } = open(value, `${path.join(':')}:`);
      const text = bytes.toString();
      mac.update(bytes);
      this.secrets.add(text);
      if (type === 'bool') return text.toLowerCase() === 'true';
      return type === 'int' ? BigInt(text) : type === 'float' ? Number(text) : bytes.toString('latin1');
    });
    const expected = open(metadata.mac, String(metadata.lastmodified)).bytes.toString();
    if (expected !== mac.digest('hex').toUpperCase()) throw changed('MAC mismatch');
  }

  async #dataKey(stanzas: string, file: string): Promise<Uint8Array> {
    const refuse = (why: string) => new ManifestError({ file }, `cannot decrypt this SOPS file: ${why}`);
    const armored = stanzas.match(/-----BEGIN AGE ENCRYPTED FILE-----[^-]*-----END AGE ENCRYPTED FILE-----/g) ?? [];
    if (armored.length === 0) throw refuse('only age keys are supported');
    const { Decrypter, armor } = await import('age-encryption');
    const keys = await this.#keys();
    for (const [identity, stanza] of keys.flatMap((one) => armored.map((text) => [one, text] as const))) {
      try {
        const decrypter = new Decrypter();
        decrypter.addIdentity(identity);
        const key = await decrypter.decrypt(armor.decode(stanza));
        // A share of a key that is split among key groups is longer.
        if (key.length === 32) return key;
      } catch {
        // This stanza is for another recipient.
      }
    }
    const { namespace, name } = sopsSecret;
    if (keys.length > 0) throw refuse(`no age key in the Secret ${namespace}/${name} fits it`);
    throw refuse(`run kubectl create secret generic ${name} -n ${namespace} --from-file=age.agekey=KEY_FILE`);
  }
}

const fromLatin1 = (value: unknown) => (typeof value === 'string' ? Buffer.from(value, 'latin1').toString() : value);

function walk(value: unknown, position: YamlLocation | undefined, path: readonly string[], leaf: Decrypt): unknown {
  if (Array.isArray(value))
    return value.map((item, index) => walk(item, position?.at(index), path, leaf)).filter((item) => item !== undefined);
  if (!isObject(value)) return leaf(value, path);
  // JavaScript puts numeric keys first, but the MAC follows the file.
  const members = Object.keys(value).map((key) => ({ key, at: position?.at(key) }));
  members.sort((a, b) => (a.at?.line ?? 0) - (b.at?.line ?? 0));
  return Object.fromEntries(members.map(({ key, at }) => [key, walk(value[key], at, [...path, key], leaf)]));
}

/** Rejects ciphertext that decryption has missed, as in a file that has lost its `sops` section. Throws ManifestError. */
export function refuseCiphertext({ object, file, line }: Manifest): void {
  if (object.kind === operatorKind) return;
  const { data } = object as { data?: unknown };
  const decoded =
    object.kind === 'Secret' && isObject(data) ? Object.values(data).map((one) => Buffer.from(`${one}`, 'base64')) : [];
  if (!/ENC\[AES256_GCM,data:[\w+/=]*,iv:[\w+/=]{44},/.test(JSON.stringify(object) + decoded.join())) return;
  throw new ManifestError(
    { file, line },
    `${object.kind} ${object.metadata.name} holds SOPS ciphertext that cannot be decrypted: encrypt the whole file with sops`,
  );
}

/** Removes decrypted values from the message of another program, also line by line, in base64 and as Go prints bytes. */
export function redacted(message: string, secrets: Iterable<string>): string {
  const forms = [...secrets].flatMap((text) => [text, Buffer.from(text).toString('base64'), ...text.split('\n')]);
  if (forms.length === 0) return message;
  const long = forms.map((text) => text.trim()).filter((text) => text.length > 3);
  const escaped = long.flatMap((text) => [text, JSON.stringify(text).slice(1, -1)]).sort((a, b) => b.length - a.length);
  return escaped.reduce((text, form) => text.replaceAll(form, '***'), message).replace(/\[\d+(?: \d+){3,}\]/g, '***');
}
