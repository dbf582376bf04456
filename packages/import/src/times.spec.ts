import { expect, test } from 'vitest';
import { readTime } from './times.js';

test.each([
  '22/Sep/25 9:26 AM',
  '22/Sep/2025:11:26:00 +0200',
  '2025-09-22T09:26:00.000+0000',
  '2025-09-22 09:26:00 +0000 UTC',
  '2025-09-22 09:26:00.000000+00',
  '2025-09-22T11:26:00+02:00[Europe/Berlin]',
  '20250922T092600Z',
  '9/22/2025 9:26',
  '22-SEP-25 09.26.00.000000 AM',
  'Sep 22 2025  9:26AM',
  'Sep-22-2025 09:26',
  '2025-Sep-22 09:26',
  'September 22, 2025 11:26 AM GMT+2',
  'Mon, 22 Sep 2025 02:26:00 -0700 (PDT)',
  'Mon, 22 Sep 2025 05:26:00 EDT',
  'Mon Sep 22 11:26:00 2025 +0200',
  'Mon Sep 22 09:26:00 +0000 2025',
  'Mon Sep 22 11:26:00 CEST 2025',
  'Mon Sep 22 2025 11:26:00 GMT+0200 (Central European Summer Time)',
  '/Date(1758533160000)/',
  '1758533160000000',
])('%s is 09:26 in UTC', (text) => {
  expect(readTime(text)).toMatchObject({ iso: '2025-09-22T09:26:00.000Z' });
});

test.each(['01/02/2024', '22/09/25', '45922', '31/Sep/25', '2025-09-22 09:26 CST', '09:26', 'next week'])(
  '%s is not guessed',
  (text) => {
    expect(readTime(text).kind).not.toBe('time');
  },
);
