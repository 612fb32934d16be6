/**
 * Error messages for values of the wrong type. Kubernetes has two sets of them: its decoder reads bodies and the results of JSON and merge
 * patches, its converter the results of strategic merge patches.
 */

export interface Mismatch {
  value: unknown;
  /** The expected type in Go: `v1.PodSpec`, `[]string`, `int32`. */
  goType: string;
  /** The form of that type; `own`: it has its own decoder. */
  form: 'struct' | 'map' | 'slice' | 'plain' | 'own';
  /** The struct in Go that has the field, and the path to it, without indexes and keys. */
  struct: string;
  goPath: string;
}

export interface TypeWords {
  mismatch(mismatch: Mismatch): string;
  badBase64(at: number): string;
  /** Replaces the message of the quantities' parser. */
  badQuantity?: string;
}

function jsonName(value: unknown): string {
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'boolean') return 'bool';
  return typeof value === 'bigint' ? 'number' : typeof value;
}

function unmarshalled(value: unknown, where: string, goType: string): string {
  const what = jsonName(value) === 'number' && /^u?int\d/.test(goType) ? `number ${value}` : jsonName(value);
  return `json: cannot unmarshal ${what} into ${where} of type ${goType}`;
}

const base64 = (at: number) => `illegal base64 data at input byte ${at}`;

export const decoderWords: TypeWords = {
  mismatch: ({ value, goType, struct, goPath }) =>
    unmarshalled(value, goPath === '' ? 'Go value' : `Go struct field ${struct}.${goPath}`, goType),
  badBase64: base64,
};

/** The kind that Go gives a JSON value of unknown type. */
function kindOf(value: unknown): string {
  if (Array.isArray(value)) return 'slice';
  if (typeof value === 'bigint') return 'int64';
  if (typeof value === 'number') return Number.isInteger(value) ? 'int64' : 'float64';
  return typeof value === 'object' ? 'map' : jsonName(value);
}

export const converterWords: TypeWords = {
  mismatch({ value, goType, form }) {
    const kind = kindOf(value);
    switch (form) {
      case 'struct':
        return `cannot restore struct from: ${kind}`;
      case 'map':
      case 'slice':
        return `cannot restore ${form} from ${kind}`;
      case 'own':
        return unmarshalled(value, 'Go value', goType === 'int32' ? goType : 'string');
      case 'plain': {
        const toText = !/^(u?int\d+|float64|bool)$/.test(goType);
        // Go could convert these numbers, so the converter has another message for them.
        const convertible = toText ? kind === 'int64' : kind.endsWith('64') && goType !== 'bool';
        return convertible ? `cannot convert ${kind} to ${goType}` : `unrecognized type: ${toText ? 'string' : goType}`;
      }
    }
  },
  badBase64: (at) => `error decoding from json: ${base64(at)}`,
};
