/** Whether tests take all their seeds, rounds and cases, as with `npm run test:long -- system`. CI runs their short form. */
export const isLongForm = process.env.TEST_LONG === '1';
