/** Parses the XML responses of S3 servers. Pure. */
import { Parser } from 'htmlparser2';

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

/** For each element with this name, the texts of its direct children, by name. */
export function recordsOf(xml: string, name: string): Partial<Record<string, string>>[] {
  const records: Partial<Record<string, string>>[] = [];
  const path: string[] = [];
  let depth = 0;
  const parser = new Parser(
    {
      onopentagname: (tag) => {
        path.push(tag);
        if (tag !== name || depth > 0) return;
        depth = path.length;
        records.push({});
      },
      ontext: (text) => {
        const record = records.at(-1);
        const tag = path.at(-1);
        if (depth > 0 && path.length === depth + 1 && record && tag) record[tag] = (record[tag] ?? '') + text;
      },
      onclosetag: () => {
        if (path.length === depth) depth = 0;
        path.pop();
      },
    },
    { xmlMode: true, decodeEntities: true },
  );
  parser.end(xml);
  return records;
}
