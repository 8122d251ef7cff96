//! Rust's syntax, with which peers before `Feature::AlertSources` check a list. The state may still have such lists.

use regex_automata::util::syntax;
use regex_syntax::ast::{self, Ast, ClassSetBinaryOp, ClassSetItem, Span};
use regex_syntax::hir::Hir;

use super::cursor::Cursor;

pub(super) fn parse(pattern: &str) -> Option<Hir> {
    syntax::parse_with(pattern, &syntax::Config::new().unicode(false).utf8(false)).ok()
}

/// The first part that is an operator in Rust's syntax and literal text in Go's, such as `\<` or the inside of `[\w&&\D]`.
pub(super) fn find_ambiguity(pattern: &str) -> Option<&str> {
    let parsed = ast::parse::Parser::new().parse(pattern).ok()?;
    ast::visit(&parsed, AmbiguitySearch(pattern)).err().filter(|_| parse(pattern).is_some())
}

struct AmbiguitySearch<'a>(&'a str);

impl<'a> AmbiguitySearch<'a> {
    fn text_at(&self, span: &Span) -> &'a str {
        &self.0[span.start.offset..span.end.offset]
    }
}

impl<'a> ast::Visitor for AmbiguitySearch<'a> {
    type Output = ();
    type Err = &'a str;

    fn finish(self) -> Result<(), Self::Err> {
        Ok(())
    }

    fn visit_pre(&mut self, part: &Ast) -> Result<(), Self::Err> {
        let text = self.text_at(part.span());
        match part {
            Ast::Assertion(_) if text.contains(['<', '>', '{']) => Err(text),
            Ast::Repetition(repetition) => {
                let operator = self.text_at(&repetition.op.span);
                Cursor(operator).take_counts().map(drop).ok_or(operator)
            }
            _ => Ok(()),
        }
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), Self::Err> {
        if matches!(item, ClassSetItem::Bracketed(_)) { Err(self.text_at(item.span())) } else { Ok(()) }
    }

    fn visit_class_set_binary_op_pre(&mut self, operation: &ClassSetBinaryOp) -> Result<(), Self::Err> {
        Err(self.text_at(&operation.span))
    }
}
