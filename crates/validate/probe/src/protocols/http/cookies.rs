//! The cookies that servers set during one chain of redirects, after RFC 6265. The next request starts without them.

use http::HeaderMap;
use http::header::SET_COOKIE;
use object::Time;
use std::time::UNIX_EPOCH;
use url::Url;

/// The least that a client must support (RFC 6265, section 6.1). Further cookies are ignored.
const COOKIES_MAX: usize = 50;
const COOKIE_BYTES_MAX: usize = 4096;

#[derive(Default)]
pub(super) struct CookieJar(Vec<Cookie>);

struct Cookie {
    name: String,
    value: String,
    domain: String,
    has_subdomains: bool,
    path: String,
    is_secure: bool,
    is_expired: bool,
}

impl CookieJar {
    /// Stores the cookies of a response from `url`.
    pub(super) fn store(&mut self, url: &Url, headers: &HeaderMap, now: Time) {
        let lines = headers.get_all(SET_COOKIE).iter().filter_map(|line| line.to_str().ok());
        let lines = lines.filter(|line| line.len() <= COOKIE_BYTES_MAX);

        for new in lines.filter_map(|line| Cookie::parse(line, url, now)) {
            self.0.retain(|old| old.name != new.name || old.domain != new.domain || old.path != new.path);
            if !new.is_expired && self.0.len() < COOKIES_MAX {
                self.0.push(new);
            }
        }
    }

    /// Returns `NAME=VALUE` for each cookie that a request to `url` carries.
    pub(super) fn pairs_for(&self, url: &Url) -> Vec<String> {
        let sent = self.0.iter().filter(|cookie| cookie.is_sent_to(url));
        sent.map(|cookie| format!("{}={}", cookie.name, cookie.value)).collect()
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|cookie| cookie.value.as_str())
    }
}

impl Cookie {
    fn parse(line: &str, url: &Url, now: Time) -> Option<Self> {
        let (pair, attributes) = line.split_once(';').unwrap_or((line, ""));
        let (name, value) = pair.split_once('=')?;
        let attribute = |wanted: &str| {
            let mut all = attributes.rsplit(';').map(|text| text.split_once('=').unwrap_or((text, "")));
            all.find(|(name, _)| name.trim().eq_ignore_ascii_case(wanted)).map(|(_, value)| value.trim())
        };

        // A server can set a cookie only for its own domains, and not for a top-level domain.
        let host = url.host_str()?;
        let domain = attribute("domain").map(|domain| domain.trim_start_matches('.').to_lowercase());
        let domain = domain.filter(|domain| !domain.is_empty());
        if domain
            .as_ref()
            .is_some_and(|domain| domain != host && !(domain.contains('.') && is_below(url, domain)))
        {
            return None;
        }

        let directory = url.path().rsplit_once('/').map_or("", |(directory, _)| directory);
        let path = attribute("path").filter(|path| path.starts_with('/')).unwrap_or(directory);

        let age_max = attribute("max-age").and_then(|seconds| seconds.parse::<i64>().ok());
        let is_past = || attribute("expires").and_then(parse_date).is_some_and(|end| end <= now);

        Some(Self {
            name: name.trim().to_owned(),
            value: value.trim().to_owned(),
            has_subdomains: domain.is_some(),
            domain: domain.unwrap_or_else(|| host.to_owned()),
            path: path.trim_end_matches('/').to_owned(),
            is_secure: attribute("secure").is_some(),
            is_expired: age_max.map_or_else(is_past, |seconds| seconds <= 0),
        })
    }

    fn is_sent_to(&self, url: &Url) -> bool {
        let rest = url.path().strip_prefix(&self.path);

        (url.host_str() == Some(&self.domain) || self.has_subdomains && is_below(url, &self.domain))
            && rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            && (!self.is_secure || url.scheme() == "https")
    }
}

/// Returns whether the host of a URL is a subdomain. An IP address has no domain.
fn is_below(url: &Url, domain: &str) -> bool {
    url.domain().and_then(|host| host.strip_suffix(domain)).is_some_and(|labels| labels.ends_with('.'))
}

fn parse_date(text: &str) -> Option<Time> {
    // Many servers write `01-Jan-1970`, which is not an HTTP date.
    let date = httpdate::parse_http_date(&text.replace('-', " ")).ok()?;
    Some(Time::from_unix_seconds(date.duration_since(UNIX_EPOCH).ok()?.as_secs().try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_is_returned_only_within_its_domain_path_and_lifetime() {
        for (lines, url, expected) in [
            (&["a=1"][..], "https://www.shop.test/cart/items", "a=1"),
            (&["a=1"], "https://www.shop.test/cartoon", ""),
            (&["a=1; Path=/", "a=2; path=/", "b=3; Path=/"], "http://www.shop.test/", "a=2; b=3"),
            (&["a=1; Path=/"], "https://login.shop.test/", ""),
            (&["a=1; Path=/; Domain=.shop.test"], "https://login.shop.test/", "a=1"),
            (&["a=1; Path=/; Domain=shop.test"], "https://workshop.test/", ""),
            (&["a=1; Path=/; Domain=other.test", "b=2; Path=/; Domain=test"], "https://other.test/", ""),
            (&["a=1; Path=/; Secure"], "http://www.shop.test/", ""),
            (&["a=1", "a=; Max-Age=0"], "https://www.shop.test/cart", ""),
            (&["a=1", "a=; Expires=Thu, 01-Jan-1970 00:00:01 GMT"], "https://www.shop.test/cart", ""),
        ] {
            let headers = lines.iter().map(|line| (SET_COOKIE, line.parse().unwrap())).collect();
            let origin = Url::parse("https://www.shop.test/cart/add").unwrap();
            let mut jar = CookieJar::default();
            jar.store(&origin, &headers, Time::from_unix_seconds(1_800_000_000));

            assert_eq!(jar.pairs_for(&Url::parse(url).unwrap()).join("; "), expected, "{lines:?} to {url}");
        }
    }
}
