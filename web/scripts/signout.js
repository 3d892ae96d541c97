// Every application is told in a hidden frame. When all have answered, or after 3 seconds, go on.
{
  const on = document.getElementById('continue')
  const frames = [...document.querySelectorAll('iframe')]
  let left = frames.length
  // The link may be valid only once.
  let isLeaving = false
  const go = () => {
    if (on && !isLeaving) location.replace(on.href)
    isLeaving = true
  }
  on?.addEventListener('click', () => { isLeaving = true })
  for (const frame of frames) frame.addEventListener('load', () => { if (--left === 0) go() })
  if (left) setTimeout(go, 3000); else go()
}
