const block = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/** The distinct PEM certificates in a text, in order. */
export function certificatesIn(text: string): string[] {
  const clean = (pem: string) => {
    const lines = pem.replace(/[\r\t ]/g, '').replace(/-----(BEGIN|END)CERTIFICATE-----/g, '-----$1 CERTIFICATE-----');
    return `${lines}\n`;
  };
  return [...new Set([...text.matchAll(block)].map(([pem]) => clean(pem)))];
}
