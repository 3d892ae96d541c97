// Tells the server the browser's zone, for the times that it reads and for those in its sentences. A time that stands
// alone is written in UTC and converted here, so that UTC stays as its tooltip.
{
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const cookie = `keyraft-console-zone=${zone}`;
  const hasCookie = () => document.cookie.split("; ").includes(cookie);
  const zoneOfPage = document.body.dataset.zone;

  // Only a page that may be loaded again names its zone. A cookie that the server ignores causes no second reload.
  if (zoneOfPage && zoneOfPage !== zone && !hasCookie()) {
    const path = `${location.pathname.split("/console/")[0]}/console/`;
    document.cookie = `${cookie}; Path=${path}; Max-Age=31536000; SameSite=Lax`;
    if (hasCookie()) location.reload();
  }

  // Swedish writes dates as ISO 8601 does.
  const clock = new Intl.DateTimeFormat("sv", { dateStyle: "short", timeStyle: "short" });
  const zones = new Intl.DateTimeFormat("en", { timeZoneName: "shortOffset" });

  const convert = () => {
    for (const time of document.querySelectorAll("time")) {
      if (time.title || !/^[\d-]+ \d\d:\d\d UTC$/.test(time.textContent ?? "")) continue;
      const at = new Date(time.dateTime);
      if (Number.isNaN(at.getTime())) continue;
      const offset = zones.formatToParts(at).find((part) => part.type === "timeZoneName");
      time.title = time.textContent ?? "";
      time.textContent = `${clock.format(at)} ${offset?.value.replace(/^GMT(\+0)?$/, "UTC") ?? ""}`;
    }
  };
  convert();
  document.addEventListener("htmx:afterSwap", convert);
}
