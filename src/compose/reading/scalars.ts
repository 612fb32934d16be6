/** Stringifies unquoted numbers and booleans as Compose does: `010` becomes `8`, and `1.10` becomes `1.1`. */

const integer = /^([-+]?)(0x[0-9a-f]+|0o[0-7]+|0b[01]+|0[0-7]*|[1-9]\d*)$/i;
const float = /^[-+]?(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?$/i;

export function scalarText(written: string): string {
  if (/^(true|True|TRUE|false|False|FALSE)$/.test(written)) return written.toLowerCase();
  const plain = /^[-+.\d]/.test(written) ? written.replaceAll('_', '') : written;
  const [, sign, digits] = integer.exec(plain) ?? [];
  if (digits !== undefined && plain !== '-0') {
    const value = BigInt(digits.replace(/^0(?=\d)/, '0o')) * (sign === '-' ? -1n : 1n);
    if (value >= -(2n ** 63n) && value < (sign ? 2n ** 63n : 2n ** 64n)) return String(value);
  }
  return float.test(plain) && Number.isFinite(Number(plain)) ? floatText(Number(plain)) : written;
}

/** Formats a number as Go's `%v` does. */
function floatText(value: number): string {
  const [digits, exponent = ''] = value.toExponential().split('e');
  const power = Number(exponent);
  if (power >= -4 && power < 6) return Object.is(value, -0) ? '-0' : String(value);
  return `${digits}e${exponent[0]}${exponent.slice(1).padStart(2, '0')}`;
}
