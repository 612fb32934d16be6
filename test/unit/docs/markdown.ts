/** The minimal Markdown parsing that the documentation tests need. */
import { globSync } from 'node:fs';

const fence = /^ *```.*\n([\s\S]*?)^ *```$/gm;
const span = /`([^`\n]+)`/g;

export const markdownFiles = (): string[] => globSync(['*.md', '{.github,bench,docs,examples,scripts,src,test}/**/*.md']).sort();

/** The targets of links and images, except URLs. */
export function relativeLinks(text: string): string[] {
  const prose = text.replace(fence, '').replace(span, '');
  return [...prose.matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = '']) => target).filter((target) => !/^\w+:/.test(target));
}

/** The anchors that GitHub gives to the headings. */
export function anchors(text: string): string[] {
  return [...text.replace(fence, '').matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\d _-]/gu, '')
      .replaceAll(' ', '-'),
  );
}

/** The lines of code blocks, and the code spans. */
export function codeLines(text: string): string[] {
  const blocks = [...text.matchAll(fence)].flatMap(([, block = '']) => block.split('\n'));
  return [...blocks, ...[...text.replace(fence, '').matchAll(span)].map(([, code = '']) => code)];
}
