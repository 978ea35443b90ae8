/* Serves the web UI, and explains in HTML why a browser does not get it. */
#include "lq_admin_impl.h"
#include "lq_http_head.h"
#include "lq_page.h"

#include <string.h>

#define HTML "text/html; charset=utf-8"

struct lq_admin_response lq_admin_web_ui(const struct lq_admin_request *request)
{
    (void)request;
    return (struct lq_admin_response){
        .status = LQ_STATUS_OK, .text = lq_page_html, .type = HTML, .policy = lq_page_policy};
}

/* The message may quote a certificate or a request. */
static void add_escaped(struct lq_buffer *page, const char *text)
{
    for (; *text != '\0'; text++) {
        if (*text == '<' || *text == '&') {
            lq_http_add(page, *text == '<' ? "&lt;" : "&amp;");
        } else {
            lq_buffer_add(page, text, 1);
        }
    }
}

static const char *advice_for(const char *error)
{
    if (strcmp(error, "certificate") == 0) {
        return "<p>To sign in:</p><ol>"
               "<li>Ask an administrator for a browser certificate, such as one from "
               "<code>loquet-certificates --browser NAME</code>.</li>"
               "<li>Import its <code>browser.p12</code> in the browser's certificate settings.</li>"
               "<li>Restart the browser, open this page, and select the certificate.</li></ol>";
    }
    if (strcmp(error, "right") == 0) {
        return "<p>Ask an administrator for an ACL rule, or restart the browser and select another "
               "certificate.</p>";
    }
    return "";
}

struct lq_admin_response lq_admin_error_page(struct lq_admin_response error)
{
    struct lq_buffer page = {0};
    lq_http_add(&page,
                "<!DOCTYPE html><html lang=en><meta charset=utf-8><meta name=color-scheme "
                "content='light dark'><meta name=viewport content='width=device-width'>"
                "<title>Access denied - Loquet</title><main><h1>Access denied</h1><p>Loquet has "
                "refused the request: ");
    add_escaped(&page, json_string_value(json_object_get(error.json, "message")));
    lq_http_add(&page, ".</p>");
    lq_http_add(&page, advice_for(json_string_value(json_object_get(error.json, "error"))));
    lq_buffer_add(&page, "</main>", sizeof "</main>");
    json_decref(error.json);
    return (struct lq_admin_response){.status = error.status,
                                      .text = (const char *)page.bytes,
                                      .type = HTML,
                                      .memory = page.bytes};
}
