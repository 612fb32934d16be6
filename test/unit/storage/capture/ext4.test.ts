import * as assert from 'uvu/assert';
import { Ext4Image } from '../../../../src/storage/capture/ext4.ts';
import { PageSet } from '../../../../src/storage/capture/page-set.ts';
import { test } from '../../../support/uvu.ts';

const blockBytes = 4_096;
const blocks = 16;
const superblock = 1_024;
const descriptor = blockBytes;
const bitmap = 2 * blockBytes;

/** Offsets and values of a file system with one group, whose first eight blocks are used. */
const fields = {
  blocks: [superblock + 0x4, blocks],
  logBlockSize: [superblock + 0x18, 2],
  blocksPerGroup: [superblock + 0x20, blockBytes * 8],
  magic: [superblock + 0x38, 0xef53],
  state: [superblock + 0x3a, 1],
  incompatibleFeatures: [superblock + 0x60, 0],
  readOnlyFeatures: [superblock + 0x64, 0],
  bitmapBlock: [descriptor, 2],
  freeBlocks: [descriptor + 0xc, 8],
  groupFlags: [descriptor + 0x12, 0],
  usedBits: [bitmap, 0xff],
} as const;
type Changes = Partial<Record<keyof typeof fields, number>>;

function keptBlocks(changes: Changes): number {
  const image = Buffer.alloc(blocks * blockBytes);
  for (const [name, [offset, value]] of Object.entries(fields))
    image.writeUInt16LE(changes[name as keyof Changes] ?? value, offset);

  const pages = new PageSet();
  pages.add([0, image.length]);
  new Ext4Image((offset, length) => image.subarray(offset, offset + length), image.length).deleteUnused(pages);
  return pages.bytes / blockBytes;
}

test('free blocks are left out', () => {
  assert.is(keptBlocks({}), 8);
});

const doubts: Record<string, Changes> = {
  'a bitmap that contradicts its descriptor': { usedBits: 0x0f },
  'an uninitialized bitmap': { groupFlags: 0x2 },
  'recorded errors': { state: 3 },
  'a journal that needs recovery': { incompatibleFeatures: 0x4 },
  bigalloc: { readOnlyFeatures: 0x200 },
  'another magic number': { magic: 0 },
};
for (const [doubt, changes] of Object.entries(doubts)) {
  test(`all blocks are kept with ${doubt}`, () => {
    assert.is(keptBlocks(changes), blocks);
  });
}

test.run();
