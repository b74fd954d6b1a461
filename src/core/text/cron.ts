/** Cron expressions in the form that Bun's parser reads. Any thread. */

const WEEKDAY_FIELD = /^(\s*(?:\S+\s+){4})(\S+)/;
const SUNDAY = /^(0+|sun|sunday)$/i;

/**
 * Sunday is both day 0 and day 7, but Bun reads its name as 0 and refuses a descending range. So a range from another
 * day to Sunday, such as `SAT-SUN`, gets the end 7.
 */
export function withAscendingWeekdays(cron: string): string {
  const ascending = (range: string, first: string, last: string): string =>
    SUNDAY.test(last) && !SUNDAY.test(first) ? `${first}-7` : range;
  return cron.replace(
    WEEKDAY_FIELD,
    (_, others: string, weekdays: string) => others + weekdays.replace(/(\w+)-(\w+)/g, ascending),
  );
}
