/**
 * Rewrites the links of HTML pages, so that a page behind the API's proxy finds its own images, scripts and further pages. Everything else
 * of a page passes through byte for byte.
 */
import { Transform, type TransformCallback } from 'node:stream';
import { Tokenizer } from 'htmlparser2';

/** The attributes of HTML that hold one URL each, with the elements that have them. */
const urlAttributes = new Map<string, string[]>([
  ['action', ['form']],
  ['background', ['body']],
  ['cite', ['blockquote', 'del', 'ins', 'q']],
  ['codebase', ['applet', 'object']],
  ['data', ['object']],
  ['formaction', ['button', 'input']],
  ['href', ['a', 'area', 'base', 'link']],
  ['longdesc', ['frame', 'iframe', 'img']],
  ['manifest', ['html']],
  ['poster', ['video']],
  ['src', ['audio', 'embed', 'frame', 'iframe', 'img', 'input', 'script', 'source', 'track', 'video']],
]);
/** A longer value passes unchanged, so that a page cannot make the proxy hold it back whole. */
const urlCharactersMax = 8 * 1024;
/** More than the longest name in `urlAttributes`, which may be split between two chunks. */
const nameCharactersMax = 64;

/** `rewrite` gets each URL as the page writes it. */
export class HtmlLinks extends Transform {
  readonly #rewrite: (url: string) => string;
  readonly #tokenizer: Tokenizer;
  /** The latest part of the page, one character for each byte: markup is ASCII in all encodings that matter. */
  #text = '';
  /** Positions in the page: where `#text` begins, and up to where the page was passed on. */
  #textFrom = 0;
  #passedTo = 0;
  #element = '';
  #attribute = '';
  /** The position of a URL that may continue in the next chunk. */
  #url: { from: number; to: number } | undefined;

  constructor(rewrite: (url: string) => string) {
    super();
    this.#rewrite = rewrite;
    const ignore = () => undefined;
    this.#tokenizer = new Tokenizer(
      // Without decoding, the tokenizer reports a value's position instead of its content.
      { decodeEntities: false },
      {
        onopentagname: (from, to) => {
          this.#element = this.#slice(from, to).toLowerCase();
        },
        onattribname: (from, to) => {
          this.#attribute = this.#slice(from, to).toLowerCase();
        },
        onattribdata: (from, to) => {
          if (urlAttributes.get(this.#attribute)?.includes(this.#element)) this.#url = { from: this.#url?.from ?? from, to };
        },
        onattribend: () => this.#endUrl(),
        onattribentity: ignore,
        oncdata: ignore,
        onclosetag: ignore,
        oncomment: ignore,
        ondeclaration: ignore,
        onend: ignore,
        onopentagend: ignore,
        onprocessinginstruction: ignore,
        onselfclosingtag: ignore,
        ontext: ignore,
        ontextentity: ignore,
      },
    );
  }

  override _transform(chunk: Buffer, _encoding: BufferEncoding, done: TransformCallback): void {
    const text = chunk.toString('latin1');
    this.#text += text;
    this.#tokenizer.write(text);
    if (this.#url && this.#url.to - this.#url.from > urlCharactersMax) this.#url = undefined;
    this.#passTo(this.#url?.from ?? this.#textFrom + this.#text.length);
    const keptFrom = Math.max(this.#textFrom, this.#passedTo - nameCharactersMax);
    this.#text = this.#slice(keptFrom);
    this.#textFrom = keptFrom;
    done();
  }

  override _flush(done: TransformCallback): void {
    this.#passTo(this.#textFrom + this.#text.length);
    done();
  }

  #endUrl(): void {
    const url = this.#url;
    this.#url = undefined;
    // The beginning of a URL that was too long has been passed on.
    if (!url || url.from < this.#passedTo) return;
    this.#passTo(url.from);
    this.push(Buffer.from(this.#rewrite(this.#slice(url.from, url.to)), 'latin1'));
    this.#passedTo = url.to;
  }

  #passTo(position: number): void {
    if (position > this.#passedTo) this.push(Buffer.from(this.#slice(this.#passedTo, position), 'latin1'));
    this.#passedTo = Math.max(this.#passedTo, position);
  }

  #slice(from: number, to?: number): string {
    return this.#text.slice(from - this.#textFrom, to === undefined ? undefined : to - this.#textFrom);
  }
}
