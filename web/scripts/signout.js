// Each client is notified in a hidden frame. The logout continues when all frames have loaded, or after 3 seconds.
// Headless test browsers such as HtmlUnit must be able to parse this file: no spread, `for (const … of …)` or `async`.
{
  const link = document.getElementById('continue')
  // The link may be valid only once.
  let isLeaving = false
  const leave = () => {
    if (link && !isLeaving) location.replace(link.href)
    isLeaving = true
  }
  if (link) link.addEventListener('click', () => { isLeaving = true })
  addEventListener('load', leave)
  setTimeout(leave, 3000)
}
