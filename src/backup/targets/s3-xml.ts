/** Parses the XML responses of S3 servers. Pure. */
import { Parser } from 'htmlparser2';

/** Of the texts in a record. Deeper ones are skipped: S3 has none. */
const depthMax = 4;

/** The text of each element with this name, excluding child elements. */
export function textsOf(xml: string, name: string): string[] {
  const texts: string[] = [];
  let open = false;
  const parser = new Parser(
    {
      onopentagname: (tag) => {
        open = tag === name;
        if (open) texts.push('');
      },
      ontext: (text) => {
        if (open) texts[texts.length - 1] += text;
      },
      onclosetag: () => {
        open = false;
      },
    },
    { xmlMode: true, decodeEntities: true },
  );
  parser.end(xml);
  return texts;
}

/** For each element with this name, the texts within it, by paths such as `Size` and `Owner/ID`. */
export function recordsOf(xml: string, name: string): Partial<Record<string, string>>[] {
  const records: Partial<Record<string, string>>[] = [];
  // Undefined outside of such an element.
  let path: string[] | undefined;
  const parser = new Parser(
    {
      onopentagname: (tag) => {
        if (path) path.push(tag);
        else if (tag === name) {
          path = [];
          records.push({});
        }
      },
      ontext: (text) => {
        const record = records.at(-1);
        if (!record || !path || path.length > depthMax) return;
        const at = path.join('/');
        record[at] = (record[at] ?? '') + text;
      },
      onclosetag: () => {
        if (path?.pop() === undefined) path = undefined;
      },
    },
    { xmlMode: true, decodeEntities: true },
  );
  parser.end(xml);
  return records;
}

/** The name of the first element. */
export const rootOf = (xml: string): string | undefined => /<([A-Za-z][\w:-]*)/.exec(xml)?.[1];

/** False if the document is cut off. The parser would accept that. */
export function isWhole(xml: string): boolean {
  const root = rootOf(xml);
  const lastTag = xml.slice(xml.lastIndexOf('<')).replace(/\s/g, '');
  return lastTag === `</${root}>` || (xml.indexOf(`<${root}`) === xml.lastIndexOf('<') && lastTag.endsWith('/>'));
}
