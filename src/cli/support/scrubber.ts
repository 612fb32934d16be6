/** Removes credentials from free text: the second line of defence of a support bundle, after its allow-lists. Pure. */
import { tryParse } from '../../lib/collections/json.ts';

export const redacted = '[redacted]';

const credentialName = String.raw`[\w-]{0,40}(?:passw(?:or)?d|passphrase|token|secret|(?:api|access|private)[_-]?key(?:[_-]?id)?|credential|signature)`;

/** Repetitions are bounded or anchored, so that a long line cannot take quadratic time. */
const patterns: readonly [RegExp, string][] = [
  [/-----BEGIN [A-Z0-9 ]+-----[\s\S]*?(?:-----END [A-Z0-9 ]+-----|$)/g, redacted],
  // The body of a PEM block that a log has split into lines. Peer IDs are shorter, and container IDs have no capitals.
  [/^(?=.*[A-Z])[A-Za-z0-9+/]{60,}={0,2}$/g, redacted],
  [/\bkontiki\.[0-9a-f]{32}\.[0-9a-f]{8}\.[0-9a-f]{32}/g, redacted],
  [/(?<![\w-])eyJ[\w-]{8,}(?:\.[\w-]*){0,4}/g, redacted],
  [/AGE-SECRET-KEY-(?:PQ-)?1[A-Z0-9]+/g, redacted],
  [/\b(?:AKIA|ASIA)[A-Z0-9]{16}\b/g, redacted],
  [/(:\/\/)[^\s"]{1,2048}@/g, `$1${redacted}@`],
  // A proxy may be given without a scheme. An image's digest is no host.
  [/(?<![^\s"'=(])[\w.%-]{1,256}:(?!\/\/)[^\s"]{1,256}@(?!sha\d+:)/g, `${redacted}@`],
  // The path of a webhook is its credential.
  [/(\bhttps?:\/\/[^\s"/?#]{1,512})[/?#][^\s"]+/gi, `$1/${redacted}`],
  [/\?[\w.%-]{1,256}=[^\s"]*/g, `?${redacted}`],
  [/\b(authorization|cookie)(\\?"?\s?[:=]\s?).+/gi, `$1$2${redacted}`],
  [/\b(Bearer|Basic) [\w.~+/=-]{12,}/g, `$1 ${redacted}`],
  [new RegExp(String.raw`(?<![\w-])(${credentialName}(?:=|\\?["']: ?|: ))(?:\\?"[^"]*"|'[^']*'|\S+)`, 'gi'), `$1${redacted}`],
];

/** Fields of log lines that hold credentials, or input and output of workloads. */
const sensitiveField = new RegExp(
  `^(?:${credentialName}|authorization|cookie|auth|headers|env|command|cmd|args|argv|spawnargs|data|stringData|body|annotations)$`,
  'i',
);

/** A shorter value would match ordinary words. It is also the length of the index's keys. */
const knownLengthMin = 6;

export class Scrubber {
  /** The known values by their first characters, so that one pass over a text finds them all. */
  readonly #known = new Map<string, string[]>();

  /** `values` are removed wherever they occur: as they are, in base64, URL-encoded or escaped for JSON. */
  constructor(values: Iterable<string> = []) {
    for (const value of new Set(values)) {
      if (value.length < knownLengthMin) continue;
      const base64 = Buffer.from(value).toString('base64').replace(/=+$/, '');
      const forms = [value, base64, encodeURIComponent(value.toWellFormed()), JSON.stringify(value).slice(1, -1)];
      for (const form of new Set(forms)) {
        const key = form.slice(0, knownLengthMin);
        this.#known.getOrInsert(key, []).push(form);
      }
    }
  }

  text(text: string): string {
    // Patterns come first: removing a known value could break the shape of a credential around it.
    return this.#withoutKnown(patterns.reduce((rest, [pattern, replacement]) => rest.replace(pattern, replacement), text));
  }

  /** Scrubs each string of a JSON value. */
  json(value: unknown): string {
    return `${JSON.stringify(value ?? null, (_, field) => (typeof field === 'string' ? this.text(field) : field), 2)}\n`;
  }

  /** JSON lines stay JSON, and lose their sensitive fields. */
  log(log: string): string {
    const scrubField = (key: string, field: unknown) => {
      if (sensitiveField.test(key)) return redacted;
      return typeof field === 'string' ? this.text(field) : field;
    };
    return log
      .replace(/^-----BEGIN [A-Z0-9 ]+-----$[\s\S]{0,16384}?^-----END [A-Z0-9 ]+-----$/gm, redacted)
      .split('\n')
      .map((line) => {
        const entry = jsonOf(line);
        return entry === undefined ? this.text(line) : JSON.stringify(entry, scrubField);
      })
      .join('\n');
  }

  #withoutKnown(text: string): string {
    let [result, end] = ['', 0];
    for (let at = 0; at + knownLengthMin <= text.length; at++) {
      for (const value of this.#known.get(text.slice(at, at + knownLengthMin)) ?? []) {
        if (!text.startsWith(value, at)) continue;
        if (at >= end) result += `${text.slice(end, at)}${redacted}`;
        end = Math.max(end, at + value.length);
      }
    }
    return result + text.slice(end);
  }
}

/** Undefined for a damaged line, which is scrubbed as text. */
const jsonOf = (line: string): unknown => (line.startsWith('{') ? tryParse(line) : undefined);
