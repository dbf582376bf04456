import { expect, test } from 'vitest';
import { stemOf } from './stem.js';

test.each([
  'deploy deployment deployed',
  'pay payment payments paying',
  'treat treatment',
  'state statement',
  'employ employer employment',
  'allergy allergies allergic',
  'strategy strategic',
  'notify notification',
  'colour color colours colourful',
  'behaviour behavior',
  'favourite favorite',
  'theatre theater',
  'kilometres kilometers',
  'organise organize organisation organization organiser',
  'realised realized',
  'advertise advertisement',
  'analysed analyzed',
])('one stem: %s', (words) => {
  expect(new Set(words.split(' ').map(stemOf)).size).toBe(1);
});

test.each([
  'moment mom',
  'comment com',
  'element el',
  'document docu',
  'factory factor',
  'battery batter',
  'policy police',
  'sky ski',
  'hour hor',
  'acre acer',
])('stems apart: %s', (words) => {
  expect(new Set(words.split(' ').map(stemOf)).size).toBe(2);
});

test('words in -ise that are not British spellings keep the stem of their other forms', () => {
  for (const words of ['revise revision', 'precise precision', 'surprise surprising']) {
    expect(new Set(words.split(' ').map(stemOf)).size).toBe(1);
  }
});
